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
      - { series: 'capstan_cause{job="capstan", instance="busy", code="overloaded", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '1x120' }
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
      - { series: 'capstan_cause{job="capstan", instance="e", code="clock_off", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '1x120' }
      - { series: 'capstan_cause{job="capstan", instance="e", code="registry_too_old", fault="not_known", urgency="page", is_obstacle="true", is_root="true"}', values: '1x120' }
      - { series: 'capstan_fork_problem_begins_seconds{job="capstan", instance="a", fork="heze", problem="unknown"}', values: '86400x120' }
      - { series: 'capstan_blocks_with_other_fee_recipient{job="capstan", instance="a"}', values: '0x80 1x40' }
      - { series: 'capstan_registrations_differ{job="capstan", instance="a", operator="3", differs="gas_limit"}', values: '0+1x120' }
      - { series: 'capstan_validators{job="capstan", instance="a", state="share_unusable"}', values: '1x150' }
      - { series: 'capstan_committee_spare_operators{job="capstan", instance="a", committee="0x01", operators="1,2,3,4"}', values: '0x150' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x02", operators="1,5,6,7", state="no_quorum", acknowledged="false"}', values: '2x150' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1x150' }
      - { series: 'capstan_operator_participation_percent{job="capstan", instance="a", operator="3"}', values: '12x150' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 100m
        exp_samples:
          - { labels: '{alertname="CapstanDown", instance="b"}', value: 1 }
          - { labels: '{alertname="CapstanNotReady", instance="busy"}', value: 1 }
          - { labels: '{alertname="CapstanDutiesFail", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanSharesNotReady", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanShareUnusable", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteeNeedsEveryone", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanFewPeers", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanClockOff", instance="e"}', value: 1 }
          - { labels: '{alertname="CapstanRegistryTooOld", instance="e"}', value: 1 }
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

  - name: a block without its payload raises one alert, which pages unless the payload was a builder's
    interval: 1m
    input_series:
      - { series: 'capstan_recent_payloads_lost{job="capstan", instance="a", cause="payload_of_leader", leader="3"}', values: '_x10 1x40 stale' }
      - { series: 'capstan_recent_payloads_lost{job="capstan", instance="b", cause="payload_withheld"}', values: '_x10 1x40 stale' }
      - { series: 'capstan_recent_payloads_lost{job="capstan", instance="c", cause="payload_refused", leader="3"}', values: '_x10 1x40 stale' }
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="c"}', values: '0x9 1x40 0x5' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="payloads_not_included", urgency="ticket", is_root="true"}', values: '_x10 1x40 stale' }
    promql_expr_test:
      - { expr: 'count(ALERTS)', eval_time: 9m, exp_samples: [] }
      - expr: 'count by (alertname, instance, leader, severity) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: &payload_alerts
          - { labels: '{alertname="CapstanPayloadLost", instance="a", leader="3", severity="page"}', value: 1 }
          - { labels: '{alertname="CapstanPayloadLost", instance="c", leader="3", severity="page"}', value: 1 }
          - { labels: '{alertname="CapstanPayloadWithheld", instance="b", severity="ticket"}', value: 1 }
      - { expr: 'count by (alertname, instance, leader, severity) (ALERTS)', eval_time: 50m, exp_samples: *payload_alerts }
      - { expr: 'count(ALERTS)', eval_time: 52m, exp_samples: [] }
  - name: what needs a person pages with the first scrape that has it, also the first after a start
    interval: 1m
    input_series:
      - { series: 'capstan_validator_slashed{job="capstan", instance="new", validator="0x01"}', values: '_x20 1' }
      - { series: 'capstan_slashing_brake_engaged{job="capstan", instance="old", owner="0x0a"}', values: '_x20 1' }
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="new"}', values: '_x20 1' }
      - { series: 'capstan_proposals_failed_total{job="capstan", instance="new"}', values: '_x20 1' }
      - { series: 'capstan_recent_proposals_lost{job="capstan", instance="new"}', values: '_x20 1' }
      - { series: 'capstan_cause{job="capstan", instance="full", code="disk_full", fault="this_machine", urgency="page", is_obstacle="false", is_root="true"}', values: '_x20 1' }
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
          - { labels: '{alertname="CapstanSlashingBrakeEngaged", instance="old"}', value: 1 }
          - { labels: '{alertname="CapstanProposalLost", instance="new"}', value: 1 }
          - { labels: '{alertname="CapstanDiskFull", instance="full"}', value: 1 }
          - { labels: '{alertname="CapstanProposalLost", instance="old"}', value: 1 }
      # A failed proposal waits a minute for its cause.
      - expr: 'count by (instance) (ALERTS{alertname="CapstanProposalFailed", alertstate="firing"})'
        eval_time: 21m
        exp_samples:
          - { labels: '{instance="new"}', value: 1 }
          - { labels: '{instance="old"}', value: 1 }

  - name: trouble that CapstanNotReady is too slow for, or does not see
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="history_failed", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '_x39 1x1' }
      - { series: 'capstan_starved{job="capstan", instance="a"}', values: '0x9 1x2 0x6 1x2 0x6 1x2 0x7' }
      - { series: 'capstan_beacon_node_optimistic{job="capstan", instance="a", node="one"}', values: '1x40' }
      - { series: 'capstan_beacon_node_optimistic{job="capstan", instance="a", node="upgraded"}', values: '0x34 1x5' }
      - { series: 'capstan_beacon_node_wrong_date{job="capstan", instance="a", node="two"}', values: '1x40' }
      - { series: 'capstan_beacon_node_left_out{job="capstan", instance="a", node="three"}', values: '1x40' }
      - { series: 'capstan_beacon_node_standing{job="capstan", instance="a", node="fork", state="other_branch"}', values: '1x40' }
      - { series: 'capstan_beacon_node_standing{job="capstan", instance="a", node="stalled", state="behind"}', values: '1x40' }
      - { series: 'capstan_beacon_node_standing{job="capstan", instance="a", node="hiccup", state="behind"}', values: '0x36 1x3' }
    promql_expr_test:
      - expr: 'count by (alertname, node) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="CapstanHistoryFailed"}', value: 1 }
          - { labels: '{alertname="CapstanStarved"}', value: 1 }
          - { labels: '{alertname="CapstanBeaconNodeOptimistic", node="one"}', value: 1 }
          - { labels: '{alertname="CapstanBeaconNodeWrongDate", node="two"}', value: 1 }
          - { labels: '{alertname="CapstanBeaconNodeLeftOut", node="three"}', value: 1 }
          - { labels: '{alertname="CapstanBeaconNodeOtherBranch", node="fork"}', value: 1 }
          - { labels: '{alertname="CapstanBeaconNodeBehind", node="stalled"}', value: 1 }

  - name: a half-dead beacon node is one ticket with its name and calls, and an unconfirmed spare pages nobody
    interval: 1m
    input_series:
      - { series: 'capstan_beacon_node_unanswered{job="capstan", instance="a", node="ill", call="attestation_data"}', values: '1x40' }
      - { series: 'capstan_beacon_node_unanswered{job="capstan", instance="a", node="ill", call="events"}', values: '1x40' }
      - { series: 'capstan_beacon_node_unanswered{job="capstan", instance="a", node="hiccup", call="validators"}', values: '_x28 1x12' }
      - { series: 'capstan_beacon_node_unanswered{job="capstan", instance="b", node="innocent", call="attestation_data"}', values: '1x40' }
      - { series: 'capstan_cause{job="capstan", instance="b", code="beacon_node_failing", is_root="false"}', values: '1x40' }
      - { series: 'capstan_beacon_node_standing{job="capstan", instance="a", node="spare", state="unconfirmed"}', values: '1x40' }
    promql_expr_test:
      - expr: 'count by (alertname, node, severity) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="CapstanBeaconNodeUnresponsive", node="ill", severity="ticket"}', value: 1 }
    alert_rule_test:
      - eval_time: 40m
        alertname: CapstanBeaconNodeUnresponsive
        exp_alerts:
          - exp_labels: { job: capstan, instance: a, node: ill, severity: ticket }
            exp_annotations:
              summary: "The beacon node ill of a does not respond to: attestation_data events"
              description: "It reports that it is synced. Check its log and any proxy in front of it, or restart it. `capstan status` has the errors."
              code: beacon_node_failing
              runbook_url: file:///usr/share/doc/capstan/ALERTS.md#capstanbeaconnodeunresponsive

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

  - name: a relay that Gloas takes away is one ticket
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="builders_missing", urgency="ticket", is_root="true"}', values: '1x40' }
      - { series: 'capstan_cause{job="capstan", instance="mended", code="builders_missing", urgency="ticket", is_root="true"}', values: '1x20 stale' }
    promql_expr_test:
      - expr: 'count by (alertname, instance, severity) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="CapstanBuildersMissing", instance="a", severity="ticket"}', value: 1 }

  - name: a node that is out of date is one ticket
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="out_of_date", urgency="ticket", is_root="true"}', values: '1x40' }
      - { series: 'capstan_cause{job="capstan", instance="brief", code="out_of_date", urgency="ticket", is_root="true"}', values: '_x30 1x2 stale' }
    promql_expr_test:
      - expr: 'count by (alertname, instance, severity) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="CapstanOutOfDate", instance="a", severity="ticket"}', value: 1 }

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

  - name: thousands of attestations do not drown one seat in the sync committee, which alerts once
    interval: 1m
    input_series:
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="submitted"}', values: '0+500x90' }
      - { series: 'capstan_duty_warnings_total{job="capstan", instance="a", role="attester", warning="not_included"}', values: '0+1x90' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="sync_committee", outcome="submitted"}', values: '0+5x90' }
      - { series: 'capstan_duty_warnings_total{job="capstan", instance="a", role="sync_committee", warning="not_included"}', values: '0+5x90' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="duties_not_included", urgency="ticket", is_root="true"}', values: '_x10 1x80' }
    promql_expr_test:
      - expr: 'count by (alertname, role) (max_over_time(ALERTS{alertstate="firing"}[80m]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanNotIncluded", role="sync_committee"}', value: 1 }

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
      - { series: 'capstan_cause{job="capstan", instance="down", code="signer_down", fault="signer", urgency="page", is_obstacle="true", is_root="true"}', values: '1x90' }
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

  # From here on the tests count every page that ever fires. node/interfaces/capstan/tests/project/alerts.rs does so for each code alone.
  - name: a full disk is one page, which advises no execution client, also while its consequences outlast it
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="disk_full", fault="this_machine", urgency="page", is_obstacle="false", is_root="true"}', values: '_x10 1x29 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="history_failed", fault="this_machine", urgency="page", is_obstacle="true", is_root="false"}', values: '_x10 1x29 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="journal_failed", fault="this_machine", urgency="page", is_obstacle="true", is_root="false"}', values: '_x10 1x29 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="registry_too_old", fault="not_known", urgency="page", is_obstacle="true", is_root="false"}', values: '_x10 1x29 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="duties_failing", fault="not_known", urgency="page", is_obstacle="true", is_root="false"}', values: '_x10 1x29 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="history_failed", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '_x40 1x2 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="journal_failed", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '_x40 1x2 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="registry_too_old", fault="not_known", urgency="page", is_obstacle="true", is_root="true"}', values: '_x40 1x2 stale' }
      - { series: 'capstan_ready{job="capstan", instance="a"}', values: '1x9 0x32 1x37' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="submitted"}', values: '0+10x10 100x29 110+10x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="failed"}', values: '0x10 10+10x29 300x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="proposer", outcome="failed"}', values: '_x11 1x70' }
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="a"}', values: '0x10 1x12 0x57' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanDiskFull", instance="a"}', value: 1 }

  - name: a broken disk is one page; so is a journal that fails alone
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="history_failed", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '_x10 1x29 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="journal_failed", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '_x10 1x29 stale' }
      - { series: 'capstan_cause{job="capstan", instance="b", code="journal_failed", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '_x10 1x29 stale' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanHistoryFailed", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanJournalFailed", instance="b"}', value: 1 }

  - name: a dead beacon node is one page that names it, its code and its remedy
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="beacon_unavailable", fault="beacon_node", urgency="page", is_obstacle="true", is_root="true"}', values: '_x10 1x29 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="duties_unknown", fault="beacon_node", urgency="page", is_obstacle="true", is_root="false"}', values: '_x10 1x29 stale' }
      - { series: 'capstan_beacon_node_ready{job="capstan", instance="a", node="lighthouse:5052"}', values: '1x9 0x29 1x40' }
      - { series: 'capstan_ready{job="capstan", instance="a"}', values: '1x9 0x29 1x40' }
      - { series: 'capstan_validators{job="capstan", instance="a", state="ready"}', values: '9x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="submitted"}', values: '0+10x10 100x29 110+10x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="failed"}', values: '0x10 10+10x29 300x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="proposer", outcome="failed"}', values: '_x11 1x70' }
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="a"}', values: '0x10 1x12 0x57' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[1d]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanBeaconNodeFailing", instance="a"}', value: 1 }
    alert_rule_test:
      - eval_time: 12m
        alertname: CapstanBeaconNodeFailing
        exp_alerts:
          - exp_labels: { job: capstan, instance: a, part: beacon_node, severity: page, stops: duties }
            exp_annotations:
              summary: "a has no working beacon node: lighthouse:5052"
              description: "`capstan status` has its response. Fix it, or add another one to beacon.urls."
              code: "beacon_unavailable"
              runbook_url: "file:///usr/share/doc/capstan/TROUBLESHOOTING.md#beacon_unavailable"

  - name: without a cause the same failures page by themselves
    interval: 1m
    input_series:
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="submitted"}', values: '0+10x10 100x29 110+10x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="failed"}', values: '0x10 10+10x29 300x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="proposer", outcome="failed"}', values: '_x11 1x70' }
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="a"}', values: '0x10 1x12 0x57' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanProposalFailed", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanDutiesFail", instance="a"}', value: 1 }

  - name: two independent causes are both told, also if one comes later; the base of the links can be set
    interval: 1m
    external_labels: { manual: "https://wiki.example.org/capstan" }
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="beacon_unavailable", fault="beacon_node", urgency="page", is_obstacle="true", is_root="true"}', values: '1x80' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="disk_full", fault="this_machine", urgency="page", is_obstacle="false", is_root="true"}', values: '_x30 1x50' }
      - { series: 'capstan_cause{job="capstan", instance="b", code="execution_unavailable", fault="execution_client", urgency="page", is_obstacle="true", is_root="true"}', values: '1x80' }
      - { series: 'capstan_cause{job="capstan", instance="b", code="signer_down", fault="signer", urgency="page", is_obstacle="true", is_root="true"}', values: '1x80' }
      - { series: 'capstan_cause{job="capstan", instance="c", code="overloaded", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '1x80' }
      - { series: 'capstan_cause{job="capstan", instance="c", code="watermarks_ahead", fault="not_known", urgency="page", is_obstacle="true", is_root="true"}', values: '_x30 1x50' }
      - { series: 'capstan_cause{job="capstan", instance="d", code="clock_off", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '1x80' }
      - { series: 'capstan_cause{job="capstan", instance="d", code="clock_behind_chain", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '1x80' }
      - { series: 'capstan_cause{job="capstan", instance="d", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="d", committee="0x01", operators="1,7,11,21", owner="0xa1", state="no_quorum", acknowledged="false"}', values: '2x80' }
    promql_expr_test:
      - expr: 'count by (alertname, instance, part) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanBeaconNodeFailing", instance="a", part="beacon_node"}', value: 1 }
          - { labels: '{alertname="CapstanDiskFull", instance="a", part="disk_full"}', value: 1 }
          - { labels: '{alertname="CapstanExecutionClientFailing", instance="b", part="execution_client"}', value: 1 }
          - { labels: '{alertname="CapstanSignerDown", instance="b", part="signer"}', value: 1 }
          - { labels: '{alertname="CapstanNotReady", instance="c", part="this_machine"}', value: 1 }
          - { labels: '{alertname="CapstanNotReady", instance="c", part="not_known"}', value: 1 }
          - { labels: '{alertname="CapstanClockOff", instance="d", part="clock"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", instance="d"}', value: 1 }
    alert_rule_test:
      - eval_time: 10m
        alertname: CapstanClockOff
        exp_alerts:
          - exp_labels: { job: capstan, instance: d, part: clock, severity: page, stops: duties }
            exp_annotations:
              summary: "The clock of d is off"
              description: "See that chrony or systemd-timesyncd runs, here and at the beacon nodes."
              code: "clock_behind_chain clock_off"
              runbook_url: "https://wiki.example.org/capstan/TROUBLESHOOTING.md#clock_behind_chain"
      - eval_time: 10m
        alertname: CapstanNotReady
        exp_alerts:
          - exp_labels: { job: capstan, instance: c, part: this_machine, severity: page, stops: duties }
            exp_annotations:
              summary: "c cannot do its duties: overloaded"
              description: "`capstan status` says why, and what to do. A restart does not help."
              code: "overloaded"
              runbook_url: "https://wiki.example.org/capstan/TROUBLESHOOTING.md#overloaded"

  - name: a code that changes back and forth pages once, in time within a part, after ten minutes across parts; a restart pages nobody
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="same part", code="execution_unavailable", fault="execution_client", urgency="page", is_obstacle="true", is_root="true"}', values: '1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale' }
      - { series: 'capstan_cause{job="capstan", instance="same part", code="execution_behind", fault="execution_client", urgency="page", is_obstacle="true", is_root="true"}', values: 'stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale' }
      - { series: 'capstan_cause{job="capstan", instance="two parts", code="overloaded", fault="this_machine", urgency="page", is_obstacle="true", is_root="true"}', values: '1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale' }
      - { series: 'capstan_cause{job="capstan", instance="two parts", code="duties_failing", fault="not_known", urgency="page", is_obstacle="true", is_root="true"}', values: 'stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale' }
      - { series: 'capstan_cause{job="capstan", instance="on and off", code="beacon_unavailable", fault="beacon_node", urgency="page", is_obstacle="true", is_root="true"}', values: '1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale' }
      - { series: 'capstan_cause{job="capstan", instance="gap", code="no_peers", fault="network", urgency="page", is_obstacle="true", is_root="true"}', values: '1x9 stale 1x9 stale' }
      - { series: 'capstan_cause{job="capstan", instance="restart", code="starting", fault="nobody", urgency="page", is_obstacle="true", is_root="true"}', values: '1 stale' }
      - { series: 'capstan_cause{job="capstan", instance="restart", code="no_peers", fault="network", urgency="page", is_obstacle="true", is_root="true"}', values: '1x1 stale' }
      - { series: 'capstan_cause{job="capstan", instance="restart", code="preparing", fault="nobody", urgency="page", is_obstacle="true", is_root="true"}', values: '_ 1x1 stale' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="CapstanExecutionClientFailing", instance="same part"}', value: 1 }
          - { labels: '{alertname="CapstanNoPeers", instance="gap"}', value: 1 }
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="CapstanExecutionClientFailing", instance="same part"}', value: 1 }
          - { labels: '{alertname="CapstanNoPeers", instance="gap"}', value: 1 }
          - { labels: '{alertname="CapstanKeepsFailing", instance="two parts"}', value: 1 }
          - { labels: '{alertname="CapstanKeepsFailing", instance="on and off"}', value: 1 }
      - expr: 'count(ALERTS{alertname="CapstanNoPeers", alertstate="firing"})'
        eval_time: 11m
        exp_samples: [{ labels: '{}', value: 1 }]
    alert_rule_test:
      - eval_time: 12m
        alertname: CapstanKeepsFailing
        exp_alerts:
          - exp_labels: { job: capstan, instance: two parts, severity: page, stops: duties }
            exp_annotations:
              summary: "two parts is down or not ready again and again"
              description: "`capstan events --type node.not_ready` has each time with its cause, and the log has crashes."
              code: "duties_failing overloaded"
              runbook_url: "file:///usr/share/doc/capstan/ALERTS.md#capstankeepsfailing"

  - name: no peers and a dead etcd are one page each
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="no_peers", fault="network", urgency="page", is_obstacle="true", is_root="true"}', values: '1x80' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="false"}', values: '1x80' }
      - { series: 'capstan_peers_connected{job="capstan", instance="a"}', values: '0x80' }
      - { series: 'capstan_validators_mine{job="capstan", instance="a"}', values: '9x80' }
      - { series: 'capstan_subnets_troubled{job="capstan", instance="a", problem="deaf"}', values: '1x80' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="subnet_deaf", is_root="false"}', values: '1x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x01", operators="1,7,11,21", owner="0xa1", state="no_quorum", acknowledged="false"}', values: '2x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x02", operators="1,7,12,22", owner="0xa2", state="no_quorum", acknowledged="false"}', values: '2x80' }
      - { series: 'capstan_cause{job="capstan", instance="b", code="etcd_unavailable", fault="etcd", urgency="page", is_obstacle="true", is_root="true"}', values: '1x80' }
      - { series: 'capstan_standby_lease_held{job="capstan", instance="b"}', values: '0x80' }
      - { series: 'capstan_ready{job="capstan", instance="b"}', values: '0x80' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanNoPeers", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanStandbyNobodyActive", instance="b"}', value: 1 }
    alert_rule_test:
      - eval_time: 10m
        alertname: CapstanStandbyNobodyActive
        exp_alerts:
          - exp_labels: { job: capstan, instance: b, severity: page, stops: duties }
            exp_annotations:
              summary: "b sees no active machine in its standby group"
              description: "If every machine says so, the operator signs nothing. Look at etcd first."
              code: "etcd_unavailable"
              runbook_url: "file:///usr/share/doc/capstan/ALERTS.md#capstanstandbynobodyactive"

  - name: a dead committee pages as that committee with its owner, and nothing else does
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '_x12 1x27 stale' }
      - { series: 'capstan_ready{job="capstan", instance="a"}', values: '1x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x01", operators="1,7,11,21", owner="0xa1", state="no_quorum", acknowledged="false"}', values: '_x12 2x27 stale' }
      # Its first failures come before the node knows.
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="failed", reason="no_proposal"}', values: '0x10 10 20x70' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="submitted"}', values: '0+10x10 100x29 110+10x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="failed", dead_committee="true"}', values: '0x10 10+10x29 300x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="proposer", outcome="failed", dead_committee="true"}', values: '_x11 1x70' }
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="a"}', values: '0x10 1x12 0x57' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", instance="a"}', value: 1 }
    alert_rule_test:
      - eval_time: 22m
        alertname: CapstanCommitteeWithoutQuorum
        exp_alerts:
          - exp_labels: { job: capstan, instance: a, committee: "0x01", operators: "1,7,11,21", owner: "0xa1", severity: page }
            exp_annotations:
              summary: "The committee of operators 1,7,11,21 decides nothing: 2 validators, mainly of 0xa1, miss their duties"
              description: "`capstan status` says who is missing. Contact them and the owner. If it stays dead, add it to committees.acknowledged."
              code: "committee_no_quorum"
              runbook_url: "file:///usr/share/doc/capstan/ALERTS.md#capstancommitteewithoutquorum"

  - name: the loss of all committees pages after five minutes and once; at an observer it pages as the committee
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1x30' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="no_committee_works", fault="not_known", urgency="page", is_obstacle="true", is_root="false"}', values: '1x30' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x01", state="no_quorum", acknowledged="false"}', values: '2x30' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x02", state="no_quorum", acknowledged="false", common_operator="7"}', values: '2x30' }
      - { series: 'capstan_cause{job="capstan", instance="observer", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1x30' }
      - { series: 'capstan_cause{job="capstan", instance="observer", code="no_committee_works", fault="not_known", urgency="page", is_obstacle="false", is_root="false"}', values: '1x30' }
      - { series: 'capstan_committee_validators{job="capstan", instance="observer", committee="0x01", state="no_quorum", acknowledged="false"}', values: '2x30' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="CapstanNotReady", instance="a"}', value: 1 }
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[1d]))'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="CapstanNotReady", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", instance="observer"}', value: 1 }

  - name: the page of a dead committee stays open while the others are lost too
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1x60' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="no_committee_works", fault="not_known", urgency="page", is_obstacle="true", is_root="false"}', values: '_x20 1x40' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x01", state="no_quorum", acknowledged="false"}', values: '2x60' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="CapstanNotReady"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum"}', value: 1 }

  - name: a committee that changes between two kinds of death is one page
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="committee_never_decides", fault="not_known", urgency="page", is_obstacle="false", is_root="true"}', values: 'stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x01", operators="1,7,11,21", owner="0xa1", state="no_quorum", acknowledged="false"}', values: '1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x01", operators="1,7,11,21", owner="0xa1", state="never_decides", acknowledged="false"}', values: 'stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", instance="a"}', value: 1 }

  - name: an acknowledged committee is quiet, and silences nothing else
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="alone", code="committee_acknowledged", urgency="none", is_root="true"}', values: '1x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="alone", committee="0x01", operators="1,7,11,21", owner="0xa1", state="no_quorum", acknowledged="true"}', values: '2x80' }
      - { series: 'capstan_validators_in_dead_committees{job="capstan", instance="alone"}', values: '2x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="alone", role="attester", outcome="failed", dead_committee="true"}', values: '0+9x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="alone", role="proposer_preferences", outcome="failed", dead_committee="true"}', values: '0+9x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="alone", role="validator_registration", outcome="failed", dead_committee="true"}', values: '0+9x80' }
      - { series: 'capstan_cause{job="capstan", instance="alone", code="no_committee_works", fault="not_known", urgency="page", is_obstacle="true", is_root="false"}', values: '1x80' }
      - { series: 'capstan_ready{job="capstan", instance="alone"}', values: '0x80' }
      - { series: 'capstan_validators{job="capstan", instance="alone", state="ready"}', values: '2x80' }
      - { series: 'capstan_cause{job="capstan", instance="failures", code="committee_acknowledged", urgency="none", is_root="true"}', values: '1x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="failures", committee="0x01", operators="1,7,11,21", owner="0xa1", state="no_quorum", acknowledged="true"}', values: '2x80' }
      - { series: 'capstan_validators_in_dead_committees{job="capstan", instance="failures"}', values: '2x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="failures", role="attester", outcome="failed", dead_committee="true"}', values: '0+9x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="failures", role="proposer_preferences", outcome="failed", dead_committee="true"}', values: '0+9x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="failures", role="validator_registration", outcome="failed", dead_committee="true"}', values: '0+9x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="failures", role="attester", outcome="submitted"}', values: '0+10x10 100x29 110+10x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="failures", role="attester", outcome="failed"}', values: '0x10 10+10x29 300x40' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="failures", role="proposer", outcome="failed"}', values: '_x11 1x70' }
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="failures"}', values: '0x10 1x12 0x57' }
      - { series: 'capstan_cause{job="capstan", instance="another", code="committee_acknowledged", urgency="none", is_root="true"}', values: '1x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="another", committee="0x01", operators="1,7,11,21", owner="0xa1", state="no_quorum", acknowledged="true"}', values: '2x80' }
      - { series: 'capstan_validators_in_dead_committees{job="capstan", instance="another"}', values: '2x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="another", role="attester", outcome="failed", dead_committee="true"}', values: '0+9x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="another", role="proposer_preferences", outcome="failed", dead_committee="true"}', values: '0+9x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="another", role="validator_registration", outcome="failed", dead_committee="true"}', values: '0+9x80' }
      - { series: 'capstan_cause{job="capstan", instance="another", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="another", committee="0x02", operators="1,7,12,22", owner="0xa2", state="no_quorum", acknowledged="false"}', values: '2x80' }
    promql_expr_test:
      - expr: 'count by (alertname, instance, committee) (max_over_time(ALERTS{alertstate="firing"}[1d]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanDutiesFail", instance="failures"}', value: 1 }
          - { labels: '{alertname="CapstanProposalFailed", instance="failures"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", instance="another", committee="0x02"}', value: 1 }

  - name: the committees of one dead operator are one page, and another dead committee is its own; so are many without one cause
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x01", operators="1,7,11,21", owner="0xa1", state="no_quorum", acknowledged="false", common_operator="7"}', values: '1x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x02", operators="1,7,12,22", owner="0xa2", state="no_quorum", acknowledged="false", common_operator="7"}', values: '2x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x03", operators="1,7,13,23", owner="0xa3", state="no_quorum", acknowledged="false", common_operator="7"}', values: '3x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x04", operators="1,7,14,24", owner="0xa4", state="no_quorum", acknowledged="false", common_operator="7"}', values: '4x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x05", operators="1,7,15,25", owner="0xa5", state="no_quorum", acknowledged="false", common_operator="7"}', values: '5x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x06", operators="1,7,16,26", owner="0xa6", state="no_quorum", acknowledged="false"}', values: '_x30 2x50' }
      - { series: 'capstan_cause{job="capstan", instance="b", code="committee_never_decides", fault="not_known", urgency="page", is_obstacle="false", is_root="true"}', values: '1x80' }
      - { series: 'capstan_committee_validators{job="capstan", instance="b", committee="0x01", operators="1,7,11,21", owner="0xa1", state="never_decides", acknowledged="false"}', values: '_x15 2x60' }
      - { series: 'capstan_committee_validators{job="capstan", instance="b", committee="0x02", operators="1,7,12,22", owner="0xa2", state="never_decides", acknowledged="false"}', values: '_x15 2x60' }
      - { series: 'capstan_committee_validators{job="capstan", instance="b", committee="0x03", operators="1,7,13,23", owner="0xa3", state="never_decides", acknowledged="false"}', values: '_x15 2x60' }
      - { series: 'capstan_committee_validators{job="capstan", instance="b", committee="0x04", operators="1,7,14,24", owner="0xa4", state="never_decides", acknowledged="false"}', values: '_x15 2x60' }
    promql_expr_test:
      - expr: 'count by (alertname, instance, common_operator, committee) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanCommitteesDown", instance="a", common_operator="7"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", instance="a", committee="0x06"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteesDown", instance="b"}', value: 1 }
    alert_rule_test:
      - eval_time: 10m
        alertname: CapstanCommitteesDown
        exp_alerts:
          - exp_labels: { job: capstan, instance: a, common_operator: "7", severity: page }
            exp_annotations:
              summary: "5 committees of a decide nothing: all lack operator 7"
              description: "`capstan status` says who is missing. The largest: operators 1,7,15,25 with 5 validators, mainly of 0xa5. operators 1,7,14,24 with 4 validators, mainly of 0xa4. operators 1,7,13,23 with 3 validators, mainly of 0xa3."
              code: "committee_no_quorum"
              runbook_url: "file:///usr/share/doc/capstan/ALERTS.md#capstancommitteesdown"

  - name: a slashing that engages the brake pages once, and the brake again after an hour
    interval: 1m
    input_series:
      - { series: 'capstan_validator_slashed{job="capstan", instance="a", validator="0x01"}', values: '1x80' }
      - { series: 'capstan_slashing_brake_engaged{job="capstan", instance="a", owner="0x0a"}', values: '1x80' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="failed", reason="slashing_brake"}', values: '0+9x80' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 59m
        exp_samples:
          - { labels: '{alertname="CapstanValidatorSlashed", instance="a"}', value: 1 }
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing", severity="page"}[1d]))'
        eval_time: 61m
        exp_samples:
          - { labels: '{alertname="CapstanValidatorSlashed", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanSlashingBrakeEngaged", instance="a"}', value: 1 }

  - name: little disk space, a dead spare and other notes are tickets; a doppelganger check that ends in time is none
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="disk_low", urgency="ticket", is_root="true"}', values: '1x80' }
      - { series: 'capstan_disk_free_bytes{job="capstan", instance="a", holds="data"}', values: '1073741824x80' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="spare_beacon_node_down", urgency="ticket", is_root="true"}', values: '1x80' }
      - { series: 'capstan_beacon_node_ready{job="capstan", instance="a", node="one"}', values: '1x80' }
      - { series: 'capstan_beacon_node_ready{job="capstan", instance="a", node="two"}', values: '0x80' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="spare_execution_client_down", urgency="ticket", is_root="true"}', values: '1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="doppelganger_check", urgency="ticket", is_root="true"}', values: '1x19 stale' }
    promql_expr_test:
      - expr: 'count by (alertname, severity, node, code) (max_over_time(ALERTS{alertstate="firing"}[1d]))'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanDiskLow", severity="ticket"}', value: 1 }
          - { labels: '{alertname="CapstanSpareBeaconNodeDown", severity="ticket", node="two"}', value: 1 }
          - { labels: '{alertname="CapstanNeedsAttention", severity="ticket", code="spare_execution_client_down"}', value: 1 }
    alert_rule_test:
      - eval_time: 10m
        alertname: CapstanDiskLow
        exp_alerts:
          - exp_labels: { job: capstan, instance: a, severity: ticket }
            exp_annotations:
              summary: "The disk of a is nearly full: 1GiB are free"
              description: "Free space or enlarge the disk: on a full one the node stops signing."
              code: "disk_low"
              runbook_url: "file:///usr/share/doc/capstan/ALERTS.md#capstandisklow"

  - name: a page keeps the labels of its target, by which it may be routed
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", team="x", code="clock_off", fault="this_machine", stops="all_duties", urgency="page", is_obstacle="true", is_root="true"}', values: '1x15' }
      - { series: 'capstan_cause{job="capstan", instance="b", team="x", code="overloaded", fault="this_machine", stops="some_duties", urgency="page", is_obstacle="true", is_root="true"}', values: '1x15' }
      - { series: 'capstan_cause{job="capstan", instance="c", team="x", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1x15' }
      - { series: 'capstan_committee_validators{job="capstan", instance="c", team="x", committee="0x01", state="no_quorum", acknowledged="false"}', values: '2x15' }
      - { series: 'capstan_committee_validators{job="capstan", instance="c", team="x", committee="0x02", common_operator="7", state="no_quorum", acknowledged="false"}', values: '2x15' }
    promql_expr_test:
      - expr: 'count by (alertname, team) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="CapstanClockOff", team="x"}', value: 1 }
          - { labels: '{alertname="CapstanNotReady", team="x"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", team="x"}', value: 1 }
          - { labels: '{alertname="CapstanCommitteesDown", team="x"}', value: 1 }

  - name: a committee or a node that is dead again and again pages once, although it never outlasts its wait
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="a", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1x7 stale _x3 1x7 stale _x3 1x7 stale _x3 1x7 stale' }
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x01", state="no_quorum", acknowledged="false"}', values: '2x7 stale _x3 2x7 stale _x3 2x7 stale _x3 2x7 stale' }
      - { series: 'capstan_cause{job="capstan", instance="twice briefly", code="committee_no_quorum", fault="other_operators", urgency="page", is_obstacle="false", is_root="true"}', values: '1x2 stale _x3 1x2 stale' }
      - { series: 'capstan_committee_validators{job="capstan", instance="twice briefly", committee="0x01", state="no_quorum", acknowledged="false"}', values: '2x2 stale _x3 2x2 stale' }
      - { series: 'up{job="capstan", instance="crashes"}', values: '0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 1x50' }
      - { series: 'up{job="capstan", instance="down"}', values: '0x24 1x50' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[1d]))'
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", instance="a"}', value: 1 }
          - { labels: '{alertname="CapstanKeepsFailing", instance="crashes"}', value: 1 }
          - { labels: '{alertname="CapstanDown", instance="down"}', value: 1 }
      - { expr: 'count(ALERTS)', eval_time: 70m, exp_samples: [] }

  - name: an acknowledged committee that comes and goes does not hide the failures of the others for ever
    interval: 1m
    input_series:
      - { series: 'capstan_committee_validators{job="capstan", instance="a", committee="0x01", state="no_quorum", acknowledged="true"}', values: '2x7 stale _x3 2x7 stale _x3 2x7 stale _x3 2x7 stale _x3 2x7 stale _x3 2x7 stale _x3 2x7 stale' }
      - { series: 'capstan_duties_ended_total{job="capstan", instance="a", role="attester", outcome="failed"}', values: '0+10x80' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="CapstanDutiesFail"}', value: 1 }

  - name: a proposal that fails just before its cause is known does not page by itself
    interval: 15s
    input_series:
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="a"}', values: '0x3 1x48 0x28' }
      - { series: 'capstan_cause{job="capstan", instance="a", code="beacon_unavailable", fault="beacon_node", urgency="page", is_obstacle="true", is_root="true"}', values: '_x7 1x73' }
    promql_expr_test:
      - expr: 'count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[1d]))'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="CapstanBeaconNodeFailing"}', value: 1 }

  - name: a committee that dies pages once, also if a proposal fails first; a hold-up that passes only delays that page
    interval: 1m
    input_series:
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="dies"}', values: '0 1x12 0x17' }
      - { series: 'capstan_cause{job="capstan", instance="dies", code="duties_held_up", urgency="ticket", is_root="true"}', values: '_ 1x1 stale' }
      - { series: 'capstan_cause{job="capstan", instance="dies", code="committee_never_decides", fault="not_known", urgency="page", is_root="true"}', values: '_x3 1x27' }
      - { series: 'capstan_committee_validators{job="capstan", instance="dies", committee="0x01", state="never_decides", acknowledged="false"}', values: '_x3 2x27' }
      - { series: 'capstan_recent_proposals_failed{job="capstan", instance="held"}', values: '0 1x12 0x17' }
      - { series: 'capstan_cause{job="capstan", instance="held", code="duties_held_up", urgency="ticket", is_root="true"}', values: '_ 1x15 stale' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[1d]))'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="CapstanCommitteeWithoutQuorum", instance="dies"}', value: 1 }
          - { labels: '{alertname="CapstanProposalFailed", instance="held"}', value: 1 }

  - name: a broken disk raises no ticket about the owner's shares, and a fork that pages none about itself
    interval: 1m
    input_series:
      - { series: 'capstan_cause{job="capstan", instance="disk", code="history_failed", fault="this_machine", urgency="page", is_root="true"}', values: '1x40' }
      - { series: 'capstan_validators{job="capstan", instance="disk", state="share_unusable"}', values: '4x40' }
      - { series: 'capstan_shares_ready{job="capstan", instance="disk"}', values: '0x40' }
      - { series: 'capstan_validators_mine{job="capstan", instance="disk"}', values: '4x40' }
      - { series: 'capstan_cause{job="capstan", instance="fork", code="fork_unsupported", fault="this_machine", urgency="page", is_root="true"}', values: '1x40' }
      - { series: 'capstan_fork_problem_begins_seconds{job="capstan", instance="fork", fork="heze", problem="unknown"}', values: '3600x40' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[1d]))'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="CapstanHistoryFailed", instance="disk"}', value: 1 }
          - { labels: '{alertname="CapstanNotReady", instance="fork"}', value: 1 }

  - name: shares that wait for a proof raise no ticket about their owner, and hide none
    interval: 1m
    input_series:
      - { series: 'capstan_validators{job="capstan", instance="waits", state="share_unusable"}', values: '96x20' }
      - { series: 'capstan_shares_awaiting_proof{job="capstan", instance="waits"}', values: '96x20' }
      - { series: 'capstan_validators{job="capstan", instance="both", state="share_unusable"}', values: '97x20' }
      - { series: 'capstan_shares_awaiting_proof{job="capstan", instance="both"}', values: '96x20' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="CapstanShareUnusable", instance="both"}', value: 1 }

  - name: a score below 98.5 in either window is one ticket
    interval: 1m
    input_series:
      - { series: 'capstan_score_estimate_percent{job="capstan", instance="low", window="day"}', values: '98.4x70' }
      - { series: 'capstan_score_estimate_percent{job="capstan", instance="low", window="month"}', values: '99.9x70' }
      - { series: 'capstan_score_estimate_percent{job="capstan", instance="well", window="day"}', values: '98.5x70' }
    promql_expr_test:
      - expr: 'count by (alertname, instance, severity) (ALERTS{alertstate="firing"})'
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="CapstanScoreLow", instance="low", severity="ticket"}', value: 1 }
