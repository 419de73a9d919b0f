# `promtool test rules deploy/tests/alerts.yml`: each alert fires when it should, and a healthy node sets off none.
rule_files: [../alerts.yml]
evaluation_interval: 1m
tests:
  - name: a healthy node is quiet
    interval: 1m
    input_series:
      - { series: 'up{job="capstan", instance="a"}', values: '1x60' }
      - { series: 'capstan_ready{job="capstan", instance="a"}', values: '1x60' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="submitted", reason=""}', values: '0+100x60' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="failed", reason="not_decided"}', values: '0+1x60' }
      - { series: 'capstan_shares_ready{job="capstan", instance="a"}', values: '10x60' }
      - { series: 'capstan_validators_mine{job="capstan", instance="a"}', values: '10x60' }
      - { series: 'capstan_peers_connected{job="capstan", instance="a"}', values: '40x60' }
      - { series: 'capstan_clock_off{job="capstan", instance="a"}', values: '0x60' }
      - { series: 'capstan_registry_too_old{job="capstan", instance="a"}', values: '0x60' }
      - { series: 'capstan_blocks_with_other_fee_recipient{job="capstan", instance="a"}', values: '2x60' }
      - { series: 'capstan_registrations_differ{job="capstan", instance="a", operator="3", differs="gas_limit"}', values: '2x60' }
      - { series: 'capstan_validators{job="capstan", instance="a", state="share_unusable"}', values: '0x60' }
      - { series: 'capstan_committee_spare_operators{job="capstan", instance="a", committee="0x01", operators="1,2,3,4"}', values: '1x60' }
      - { series: 'capstan_operator_participation_percent{job="capstan", instance="a", operator="3"}', values: '97x60' }
      - { series: 'capstan_validators{job="capstan", instance="a", state="ready"}', values: '10x60' }
      - { series: 'capstan_cluster_runway_days{job="capstan", instance="a", owner="0x01", operators="1,2,3,4"}', values: '30x60' }
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="a"}', values: '0x60' }
      - { series: 'capstan_recent_proposals_lost{job="capstan", instance="a"}', values: '0x60' }
      - { series: 'capstan_proposals_failed_total{job="capstan", instance="a"}', values: '2x60' }
      - { series: 'capstan_proposals_lost_at_finality_total{job="capstan", instance="a"}', values: '1x60' }
      - { series: 'capstan_journal_failed{job="capstan", instance="a"}', values: '0x60' }
      - { series: 'capstan_history_failed{job="capstan", instance="a"}', values: '0x60' }
      - { series: 'capstan_starved{job="capstan", instance="a"}', values: '0x40 1 0x18' }
      - { series: 'capstan_beacon_node_optimistic{job="capstan", instance="a", node="one"}', values: '0x60' }
      - { series: 'capstan_beacon_node_wrong_date{job="capstan", instance="a", node="one"}', values: '0x60' }
      - { series: 'capstan_beacon_node_left_out{job="capstan", instance="a", node="one"}', values: '0x60' }
      - { series: 'capstan_beacon_node_relay{job="capstan", instance="a", node="one", state="working"}', values: '1x60' }
      - { series: 'capstan_beacon_node_relay{job="capstan", instance="a", node="one", state="failing"}', values: '0x60' }
      - { series: 'capstan_beacon_node_fee_recipients_refused{job="capstan", instance="a", node="one"}', values: '0x60' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="proposer_preferences", outcome="submitted", reason=""}', values: '0+1x60' }
      - { series: 'capstan_observer{job="capstan", instance="o"}', values: '1x60' }
      - { series: 'capstan_shares_ready{job="capstan", instance="o"}', values: '0x60' }
      - { series: 'capstan_validators_mine{job="capstan", instance="o"}', values: '10x60' }
    promql_expr_test:
      - { expr: 'count(ALERTS)', eval_time: 50m, exp_samples: [] }

  - name: every alert fires
    interval: 1m
    input_series:
      - { series: 'up{job="capstan", instance="b"}', values: '0x120' }
      - { series: 'capstan_ready{job="capstan", instance="a"}', values: '0x120' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="submitted", reason=""}', values: '0+9x120' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="failed", reason="not_decided"}', values: '0+1x120' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="c", role="attester", outcome="submitted", reason=""}', values: '7x120' }
      - { series: 'capstan_validators{job="capstan", instance="c", state="ready"}', values: '5x120' }
      # never had a duty since its start
      - { series: 'capstan_validators{job="capstan", instance="d", state="ready"}', values: '5x120' }
      - { series: 'capstan_cluster_runway_days{job="capstan", instance="a", owner="0x01", operators="1,2,3,4"}', values: '29x120' }
      - { series: 'capstan_clusters_unread{job="capstan", instance="a"}', values: '1x150' }
      - { series: 'capstan_shares_ready{job="capstan", instance="a"}', values: '9x120' }
      - { series: 'capstan_validators_mine{job="capstan", instance="a"}', values: '10x120' }
      - { series: 'capstan_peers_connected{job="capstan", instance="a"}', values: '2x120' }
      - { series: 'capstan_clock_off{job="capstan", instance="a"}', values: '1x120' }
      - { series: 'capstan_registry_too_old{job="capstan", instance="a"}', values: '1x120' }
      - { series: 'capstan_fork_problem_begins_seconds{job="capstan", instance="a", fork="heze", problem="unknown"}', values: '86400x120' }
      - { series: 'capstan_blocks_with_other_fee_recipient{job="capstan", instance="a"}', values: '0x80 1x40' }
      - { series: 'capstan_registrations_differ{job="capstan", instance="a", operator="3", differs="gas_limit"}', values: '0+1x120' }
      - { series: 'capstan_validators{job="capstan", instance="a", state="share_unusable"}', values: '1x150' }
      - { series: 'capstan_committee_spare_operators{job="capstan", instance="a", committee="0x01", operators="1,2,3,4"}', values: '0x150' }
      - { series: 'capstan_committee_spare_operators{job="capstan", instance="a", committee="0x02", operators="1,5,6,7"}', values: '-1x150' }
      - { series: 'capstan_operator_participation_percent{job="capstan", instance="a", operator="3"}', values: '12x150' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 100m
        exp_samples:
          - { labels: '{alertname="CapstanDown", instance="b"}', value: 1 }
          - { labels: '{alertname="CapstanNotReady", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanDutiesFail", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanSharesNotReady", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanShareUnusable", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteeNeedsEveryone", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanFewPeers", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanClockOff", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanRegistryTooOld", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanForkAhead", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanFeesGoElsewhere", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanRegistrationsDiffer", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanNoDuties", instance="c"}', value: 1 }
          - { labels: '{alertname="CapstanNoDuties", instance="d"}', value: 1 }
          - { labels: '{alertname="CapstanRunwayLow", instance="a"}', value: 1 }
      - expr: 'count by (alertname, operator) (ALERTS{alertname=~"CapstanOperatorMissing|CapstanFundsUnread", alertstate="firing"})'
        eval_time: 130m
        exp_samples:
          - { labels: '{alertname="CapstanOperatorMissing", operator="3"}', value: 1 }
          - { labels: '{alertname="CapstanFundsUnread"}', value: 1 }

  - name: what needs a person pages with the first scrape that has it, also the first after a start
    interval: 1m
    input_series:
      - { series: 'capstan_validator_slashed{job="capstan", instance="new", validator="0x01"}', values: '_x20 1' }
      - { series: 'capstan_slashing_brake_engaged{job="capstan", instance="new", owner="0x0a"}', values: '_x20 1' }
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="new"}', values: '_x20 1' }
      - { series: 'capstan_proposals_failed_total{job="capstan", instance="new"}', values: '_x20 1' }
      - { series: 'capstan_recent_proposals_lost{job="capstan", instance="new"}', values: '_x20 1' }
      - { series: 'capstan_journal_failed{job="capstan", instance="new"}', values: '_x20 1' }
      # The records do not tell: the journal is not readable, or the block is older than they are.
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="old"}', values: '0x20' }
      - { series: 'capstan_proposals_failed_total{job="capstan", instance="old"}', values: '0x19 1' }
      - { series: 'capstan_recent_proposals_lost{job="capstan", instance="old"}', values: '0x20' }
      - { series: 'capstan_proposals_lost_at_finality_total{job="capstan", instance="old"}', values: '0x19 1' }
    promql_expr_test:
      - { expr: 'count(ALERTS)', eval_time: 19m, exp_samples: [] }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing", severity="page"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="CapstanValidatorSlashed", instance="new"}', value: 1 }
          - { labels: '{alertname="CapstanSlashingBrakeEngaged", instance="new"}', value: 1 }
          - { labels: '{alertname="CapstanProposalFailed", instance="new"}', value: 1 }
          - { labels: '{alertname="CapstanProposalLost", instance="new"}', value: 1 }
          - { labels: '{alertname="CapstanJournalFailed", instance="new"}', value: 1 }
          - { labels: '{alertname="CapstanProposalFailed", instance="old"}', value: 1 }
          - { labels: '{alertname="CapstanProposalLost", instance="old"}', value: 1 }

  - name: trouble that CapstanNotReady is too slow for, or does not see
    interval: 1m
    input_series:
      - { series: 'capstan_history_failed{job="capstan", instance="a"}', values: '0x38 1x1' }
      - { series: 'capstan_starved{job="capstan", instance="a"}', values: '0x9 1x2 0x6 1x2 0x6 1x2 0x7' }
      - { series: 'capstan_beacon_node_optimistic{job="capstan", instance="a", node="one"}', values: '1x40' }
      - { series: 'capstan_beacon_node_optimistic{job="capstan", instance="a", node="upgraded"}', values: '0x34 1x5' }
      - { series: 'capstan_beacon_node_wrong_date{job="capstan", instance="a", node="two"}', values: '1x40' }
      - { series: 'capstan_beacon_node_left_out{job="capstan", instance="a", node="three"}', values: '1x40' }
    promql_expr_test:
      - expr: 'count by (alertname, node) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="CapstanHistoryFailed"}', value: 1 }
          - { labels: '{alertname="CapstanStarved"}', value: 1 }
          - { labels: '{alertname="CapstanBeaconNodeOptimistic", node="one"}', value: 1 }
          - { labels: '{alertname="CapstanBeaconNodeWrongDate", node="two"}', value: 1 }
          - { labels: '{alertname="CapstanBeaconNodeLeftOut", node="three"}', value: 1 }

  - name: a relay's outage is a ticket, and pages nobody as failed duties
    interval: 1m
    input_series:
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="submitted", reason=""}', values: '0+50x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="validator_registration", outcome="failed", reason="submission_refused"}', values: '0+5x40' }
      - { series: 'capstan_beacon_node_relay{job="capstan", instance="a", node="dead", state="failing"}', values: '1x40' }
      - { series: 'capstan_beacon_node_relay{job="capstan", instance="a", node="hiccup", state="failing"}', values: '0x30 1x9' }
      - { series: 'capstan_beacon_node_relay{job="capstan", instance="a", node="without", state="none"}', values: '1x40' }
      - { series: 'capstan_beacon_node_relay{job="capstan", instance="a", node="gloas", state="unknown"}', values: '1x40' }
      - { series: 'capstan_beacon_node_fee_recipients_refused{job="capstan", instance="a", node="denied"}', values: '1x40' }
      - { series: 'capstan_beacon_node_fee_recipients_refused{job="capstan", instance="a", node="hiccup"}', values: '0x26 1x13' }
    promql_expr_test:
      - expr: 'count by (alertname, node, severity) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="CapstanRelayFailing", node="dead", severity="ticket"}', value: 1 }
          - { labels: '{alertname="CapstanFeeRecipientsRefused", node="denied", severity="ticket"}', value: 1 }

  - name: registrations that go through hide no failed attestations
    interval: 1m
    input_series:
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="submitted", reason=""}', values: '0+90x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="failed", reason="not_decided"}', values: '0+5x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="validator_registration", outcome="submitted", reason=""}', values: '0+10x40' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="CapstanDutiesFail"}', value: 1 }

  - name: failed preferences are a ticket from the first one on, also where they are a large part of the duties
    interval: 1m
    input_series:
      - { series: 'capstan_duties_ended_total{job="capstan", instance="first", role="proposer_preferences", outcome="failed", reason="pre_signatures_disagree"}', values: '_x100 1' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="small", role="attester", outcome="submitted", reason=""}', values: '0+1x100' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="small", role="proposer_preferences", outcome="failed", reason="submission_refused"}', values: '1x89 2x10' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="long ago", role="proposer_preferences", outcome="failed", reason="pre_signatures_missing"}', values: '1x100' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="restarted", role="proposer_preferences", outcome="failed", reason="node_stopped"}', values: '_x100 1' }
    promql_expr_test:
      - expr: 'count by (alertname, instance, severity) (ALERTS{alertstate="firing"})'
        eval_time: 100m
        exp_samples:
          - { labels: '{alertname="CapstanPreferencesFail", instance="first", severity="ticket"}', value: 1 }
          - { labels: '{alertname="CapstanPreferencesFail", instance="small", severity="ticket"}', value: 1 }

  - name: the first wrong block names its leader, and pages only if the owner lost money
    interval: 1m
    input_series:
      - { series: 'capstan_recent_wrong_blocks{job="capstan", instance="a", leader="1", flaw="fee_recipient", signed="false"}', values: '_x20 1x12 stale' }
      - { series: 'capstan_wrong_blocks_total{job="capstan", instance="a", leader="1", flaw="fee_recipient"}', values: '_x20 1x1500' }
      # After a restart only the records tell.
      - { series: 'capstan_recent_wrong_blocks{job="capstan", instance="a", leader="2", flaw="fee_recipient", signed="true"}', values: '_x20 1x12 stale' }
      - { series: 'capstan_recent_wrong_blocks{job="capstan", instance="a", leader="3", flaw="parent", signed="true"}', values: '_x20 1x12 stale' }
      # The block is older than the records that are read. The scrape of minute 40 fails, which makes no new fault an hour later.
      - { series: 'capstan_wrong_blocks_total{job="capstan", instance="a", leader="4", flaw="unpaid"}', values: '_x20 1x19 stale 1x78 2x1500' }
      - { series: 'up{job="capstan", instance="a"}', values: '1x1600' }
    promql_expr_test:
      - { expr: 'count(ALERTS)', eval_time: 19m, exp_samples: [] }
      - expr: 'count by (alertname, leader, flaw, severity) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="CapstanWrongBlock", leader="1", flaw="fee_recipient", severity="ticket"}', value: 1 }
          - { labels: '{alertname="CapstanWrongBlock", leader="2", flaw="fee_recipient", severity="ticket"}', value: 1 }
          - { labels: '{alertname="CapstanWrongBlock", leader="3", flaw="parent", severity="ticket"}', value: 1 }
          - { labels: '{alertname="CapstanWrongBlock", leader="4", flaw="unpaid", severity="ticket"}', value: 1 }
          - { labels: '{alertname="CapstanOwnerNotPaid", leader="2", flaw="fee_recipient", severity="page"}', value: 1 }
          - { labels: '{alertname="CapstanOwnerNotPaid", leader="4", flaw="unpaid", severity="page"}', value: 1 }
      - expr: 'count by (alertname) (ALERTS)'
        eval_time: 100m
        exp_samples:
          - { labels: '{alertname="CapstanWrongBlock"}', value: 4 }
      - expr: 'count by (leader) (ALERTS{alertname="CapstanOwnerNotPaid"})'
        eval_time: 120m
        exp_samples:
          - { labels: '{leader="4"}', value: 1 }
      - { expr: 'count(ALERTS)', eval_time: 1570m, exp_samples: [] }

  - name: a count that is older than Prometheus pages nobody
    interval: 1m
    input_series:
      - { series: 'capstan_wrong_blocks_total{job="capstan", instance="a", leader="2", flaw="unpaid"}', values: '1x120' }
      - { series: 'up{job="capstan", instance="a"}', values: '1x120' }
    alert_rule_test:
      - { eval_time: 30m, alertname: CapstanOwnerNotPaid, exp_alerts: [] }
      - { eval_time: 61m, alertname: CapstanOwnerNotPaid, exp_alerts: [] }

  - name: registrations that fail for hours are a ticket, whatever the relay's state
    interval: 1m
    input_series:
      - { series: 'capstan_duties_ended_total{job="capstan", instance="all", role="validator_registration", outcome="failed", reason="pre_signatures_missing"}', values: '0+5x240' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="few", role="validator_registration", outcome="failed", reason="submission_refused"}', values: '0+1x240' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="few", role="validator_registration", outcome="submitted", reason=""}', values: '0+5x240' }
    promql_expr_test:
      - expr: 'count by (alertname, instance, severity) (ALERTS{alertstate="firing"})'
        eval_time: 200m
        exp_samples:
          - { labels: '{alertname="CapstanRegistrationsFail", instance="all", severity="ticket"}', value: 1 }

  - name: an observer's alerts fire
    interval: 1m
    input_series:
      - { series: 'capstan_observer{job="capstan", instance="o"}', values: '1x90' }
      - { series: 'capstan_clusters_liquidated{job="capstan", instance="o"}', values: '1x90' }
      - { series: 'capstan_validators_mine{job="capstan", instance="o"}', values: '0x90' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="o", role="attester", outcome="submitted"}', values: '0+9x90' }
      - { series: 'capstan_duty_warnings_total{job="capstan", instance="o", role="attester", warning="not_included"}', values: '0+1x90' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanClusterLiquidated"}', value: 1 }
          - { labels: '{alertname="CapstanNothingObserved"}', value: 1 }
          - { labels: '{alertname="CapstanNotIncluded"}', value: 1 }

  - name: only an observer pages for a stake that its cluster cannot pay for
    interval: 1m
    input_series:
      - { series: 'capstan_observer{job="capstan", instance="o"}', values: '1x9' }
      - { series: 'capstan_cluster_unreported_ether{job="capstan", instance="o", owner="short"}', values: '2016x9' }
      - { series: 'capstan_cluster_runway_days{job="capstan", instance="o", owner="short"}', values: '0x9' }
      - { series: 'capstan_cluster_unreported_ether{job="capstan", instance="o", owner="funded"}', values: '2016x9' }
      - { series: 'capstan_cluster_runway_days{job="capstan", instance="o", owner="funded"}', values: '7x9' }
      - { series: 'capstan_cluster_unreported_ether{job="capstan", instance="a", owner="short"}', values: '2016x9' }
      - { series: 'capstan_cluster_runway_days{job="capstan", instance="a", owner="short"}', values: '0x9' }
    promql_expr_test:
      - expr: 'count by (instance, owner) (ALERTS{alertname="CapstanLiquidationAhead", alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{instance="o", owner="short"}', value: 1 }

  - name: only subscribers in trouble raise alerts
    interval: 1m
    input_series:
      - { series: 'capstan_events_backlog{job="capstan", instance="a", subscriber="idle"}', values: '0x90' }
      - { series: 'capstan_events_delivered_total{job="capstan", instance="a", subscriber="idle"}', values: '7x90' }
      - { series: 'capstan_events_dead_letters{job="capstan", instance="a", subscriber="idle"}', values: '0x90' }
      - { series: 'capstan_events_backlog{job="capstan", instance="a", subscriber="final"}', values: '0x59 5x25 0x5' }
      - { series: 'capstan_events_delivered_total{job="capstan", instance="a", subscriber="final"}', values: '7x85 12x4' }
      - { series: 'capstan_events_backlog{job="capstan", instance="a", subscriber="busy"}', values: '50x90' }
      - { series: 'capstan_events_delivered_total{job="capstan", instance="a", subscriber="busy"}', values: '0+9x90' }
      - { series: 'capstan_events_backlog{job="capstan", instance="a", subscriber="down"}', values: '1+1x90' }
      - { series: 'capstan_events_delivered_total{job="capstan", instance="a", subscriber="down"}', values: '7x90' }
      - { series: 'capstan_events_backlog{job="capstan", instance="a", subscriber="slow"}', values: '20000x90' }
      - { series: 'capstan_events_delivered_total{job="capstan", instance="a", subscriber="slow"}', values: '0+9x90' }
      - { series: 'capstan_events_backlog{job="capstan", instance="a", subscriber="refusing"}', values: '0x90' }
      - { series: 'capstan_events_delivered_total{job="capstan", instance="a", subscriber="refusing"}', values: '7x90' }
      - { series: 'capstan_events_dead_letters{job="capstan", instance="a", subscriber="refusing"}', values: '1x90' }
    promql_expr_test:
      - expr: 'count by (alertname, subscriber) (ALERTS{alertstate="firing"})'
        eval_time: 85m
        exp_samples:
          - { labels: '{alertname="CapstanEventsBacklog", subscriber="down"}', value: 1 }
          - { labels: '{alertname="CapstanEventsBacklog", subscriber="slow"}', value: 1 }
          - { labels: '{alertname="CapstanEventsDeadLetters", subscriber="refusing"}', value: 1 }

  - name: standby groups
    interval: 1m
    input_series:
      - { series: 'capstan_standby_lease_held{job="capstan", instance="well"}', values: '1x90' }
      - { series: 'capstan_standby_active{job="capstan", instance="well"}', values: '1x90' }
      - { series: 'capstan_standby_spare_machines{job="capstan", instance="well"}', values: '1x90' }
      - { series: 'capstan_standby_takeovers_total{job="capstan", instance="well"}', values: '0x50 1x40' }
      - { series: 'capstan_standby_lease_held{job="capstan", instance="cut"}', values: '0x90' }
      - { series: 'capstan_standby_active{job="capstan", instance="cut"}', values: '0x90' }
      - { series: 'capstan_standby_spare_machines{job="capstan", instance="cut"}', values: '0x90' }
      - { series: 'capstan_standby_active{job="capstan", instance="last"}', values: '1x90' }
      - { series: 'capstan_standby_spare_machines{job="capstan", instance="last"}', values: '0x90' }
      - { series: 'capstan_standby_takeovers_total{job="capstan", instance="flapping"}', values: '0+1x90' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 85m
        exp_samples:
          - { labels: '{alertname="CapstanStandbyNobodyActive", instance="cut"}', value: 1 }
          - { labels: '{alertname="CapstanStandbyNoSpare", instance="last"}', value: 1 }
          - { labels: '{alertname="CapstanStandbyFlapping", instance="flapping"}', value: 1 }

  - name: remote signers
    interval: 1m
    input_series:
      - { series: 'capstan_signer_up{job="capstan", instance="well"}', values: '1x83 0 1x5' }
      - { series: 'capstan_signer_shares{job="capstan", instance="well", state="missing"}', values: '0x80 9x9' }
      - { series: 'capstan_signer_requests_total{job="capstan", instance="well", outcome="signed"}', values: '0+9x90' }
      - { series: 'capstan_signer_fork_unsupported{job="capstan", instance="well"}', values: '0x90' }
      - { series: 'capstan_signer_up{job="capstan", instance="new"}', values: '1x90' }
      - { series: 'capstan_signer_requests_total{job="capstan", instance="new", outcome="refused"}', values: '0x69 0+5x7 35x12' }
      - { series: 'capstan_signer_up{job="capstan", instance="down"}', values: '0x90' }
      - { series: 'capstan_signer_shares{job="capstan", instance="down", state="missing"}', values: '9x90' }
      - { series: 'capstan_signer_requests_total{job="capstan", instance="down", outcome="unanswered"}', values: '0+9x90' }
      - { series: 'capstan_signer_up{job="capstan", instance="poor"}', values: '1x90' }
      - { series: 'capstan_signer_shares{job="capstan", instance="poor", state="missing"}', values: '2x90' }
      - { series: 'capstan_signer_requests_total{job="capstan", instance="poor", outcome="refused"}', values: '0+1x90' }
      - { series: 'capstan_signer_fork_unsupported{job="capstan", instance="poor"}', values: '1x90' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 84m
        exp_samples:
          - { labels: '{alertname="CapstanSignerDown", instance="down"}', value: 1 }
          - { labels: '{alertname="CapstanSignerSharesMissing", instance="poor"}', value: 1 }
          - { labels: '{alertname="CapstanSignerFailing", instance="poor"}', value: 1 }
          - { labels: '{alertname="CapstanSignerForkUnsupported", instance="poor"}', value: 1 }

  - name: a deaf subnet pages; one that may only have a dead committee, or lacks a mesh, does not; one that heals is quiet
    interval: 1m
    input_series:
      - { series: 'capstan_subnets_troubled{job="capstan", instance="heals", problem="deaf"}', values: '0x5 1x3 0x590' }
      - { series: 'capstan_subnets_troubled{job="capstan", instance="heals", problem="silent"}', values: '1x20 0x579' }
      - { series: 'capstan_subnets_troubled{job="capstan", instance="heals", problem="no_mesh"}', values: '2x10 0x589' }
      - { series: 'capstan_subnets_troubled{job="capstan", instance="deaf", problem="deaf"}', values: '2x200 0x399' }
      - { series: 'capstan_subnets_troubled{job="capstan", instance="deaf", problem="silent"}', values: '0x200 2x399' }
      - { series: 'capstan_subnets_troubled{job="capstan", instance="dead", problem="silent"}', values: '1x600' }
      - { series: 'capstan_subnets_troubled{job="capstan", instance="refused", problem="no_mesh"}', values: '1x600' }
    promql_expr_test:
      - expr: 'count by (alertname, instance, severity) (ALERTS{alertstate="firing"})'
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="CapstanSubnetDeaf", instance="deaf", severity="page"}', value: 1 }
      - expr: 'count by (alertname, instance, severity) (max_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 59m
        exp_samples:
          - { labels: '{alertname="CapstanSubnetDeaf", instance="deaf", severity="page"}', value: 1 }
          - { labels: '{alertname="CapstanSubnetSilent", instance="dead", severity="ticket"}', value: 1 }
          - { labels: '{alertname="CapstanSubnetWithoutMesh", instance="refused", severity="ticket"}', value: 1 }
      - expr: 'count by (instance, severity) (ALERTS{alertstate="firing"})'
        eval_time: 240m
        exp_samples:
          - { labels: '{instance="deaf", severity="ticket"}', value: 1 }
          - { labels: '{instance="dead", severity="ticket"}', value: 1 }
          - { labels: '{instance="refused", severity="ticket"}', value: 1 }
