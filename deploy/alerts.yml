# Alert rules for Prometheus. Every description says what to do. Load it with `rule_files` and scrape the node's /metrics every 15 s.
# severity: page = money is being lost or soon will be; ticket = look at it within a day.
groups:
  - name: capstan
    rules:
      - alert: CapstanDown
        expr: up{job=~".*capstan.*"} == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: >-
            The node or its machine is down, or /metrics is not reachable. Look at the service's last log lines. After exit code 3,
            somebody must decide first: never start a duplicate instance of the operator.

      - alert: CapstanNotReady
        expr: capstan_ready == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} cannot do its duties"
          description: "/v1/status says why under not_ready_because, with the part that is at fault."

      # The next five wait for nothing, and rest on gauges: `increase` misses what happened before the first scrape after a start.
      - alert: CapstanValidatorSlashed
        expr: capstan_validator_slashed == 1
        labels: { severity: page }
        annotations:
          summary: "The validator {{ $labels.validator }} of {{ $labels.instance }} was slashed"
          description: "Its key may sign elsewhere too, and so may the owner's other keys. Tell the owner and the other operators now."

      - alert: CapstanSlashingBrakeEngaged
        expr: capstan_slashing_brake_engaged == 1
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has stopped the validators of the owner {{ $labels.owner }} after a slashing"
          description: "Have the owner stop whatever else signs with its keys. Then run `capstan release-brake {{ $labels.owner }}`."

      - alert: CapstanProposalFailed
        expr: capstan_recent_proposals_failed > 0 or increase(capstan_proposals_failed_total[10m]) > 0
        labels: { severity: page }
        annotations:
          summary: "A proposal failed at {{ $labels.instance }}"
          description: "`capstan duties --failed --role proposer` names the reason and what to do before the next one."

      - alert: CapstanProposalLost
        expr: capstan_recent_proposals_lost > 0 or increase(capstan_proposals_lost_at_finality_total[10m]) > 0
        labels: { severity: page }
        annotations:
          summary: "A block of {{ $labels.instance }} was submitted and is not in the chain"
          description: "Search the log for `proposal lost`; `capstan duty SLOT` shows when it was submitted. Look at the relay and the beacon node."

      - alert: CapstanJournalFailed
        expr: capstan_journal_failed > 0
        labels: { severity: page }
        annotations:
          summary: "The journal of {{ $labels.instance }} cannot be written: no event goes out"
          description: "Duties continue, but slashing protection is on the same disk. Free space or fix the disk; the journal resumes by itself."

      - alert: CapstanHistoryFailed
        expr: capstan_history_failed > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} signs no attestations or blocks: its slashing protection database cannot be written"
          description: "Free space or fix the disk; `capstan status` has the error. The node tries again in each slot. Never delete the database."

      - alert: CapstanStarved
        expr: avg_over_time(capstan_starved[30m]) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} keeps waiting for the CPU"
          description: "Move other work off the machine, or raise the CPU limit of its container. `capstan doctor` shows which."

      - alert: CapstanBeaconNodeOptimistic
        expr: capstan_beacon_node_optimistic > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The beacon node {{ $labels.node }} of {{ $labels.instance }} is optimistic, or its execution client is offline"
          description: "Its execution client is offline or syncing: fix that."

      - alert: CapstanBeaconNodeWrongDate
        expr: capstan_beacon_node_wrong_date > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The answers of the beacon node {{ $labels.node }} of {{ $labels.instance }} carry a wrong date"
          description: "Set the clock of its machine, or of the proxy in front of it."

      - alert: CapstanBeaconNodeLeftOut
        expr: capstan_beacon_node_left_out > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The beacon node {{ $labels.node }} of {{ $labels.instance }} lacks a fork and is left out"
          description: "Upgrade it, or take it out of beacon.urls: from the fork on it is no spare."

      - alert: CapstanRelayFailing
        expr: capstan_beacon_node_relay{state="failing"} == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The relay of the beacon node {{ $labels.node }} of {{ $labels.instance }} is failing: its blocks earn no MEV"
          description: "Check that mev-boost runs and reaches its relays. `capstan status` has the beacon node's answer."

      - alert: CapstanFeeRecipientsRefused
        expr: capstan_beacon_node_fee_recipients_refused > 0
        # One missed request shows for two epochs.
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The beacon node {{ $labels.node }} of {{ $labels.instance }} does not take the fee recipients"
          description: "Its blocks may pay another address than the owner's. `capstan status` has its answer: check it and any proxy in front of it."

      # Registrations and preferences are sent again, and have alerts of their own.
      - alert: CapstanDutiesFail
        expr: >-
          sum by (instance, job) (increase(capstan_duties_ended_total{outcome="failed", role!~"validator_registration|proposer_preferences"}[15m]))
          / sum by (instance, job) (increase(capstan_duties_ended_total{outcome=~"submitted|failed", role!~"validator_registration|proposer_preferences"}[15m])) > 0.05
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the duties of {{ $labels.instance }} fail"
          description: "`capstan duties --failed` names the reasons and what to do about each."

      - alert: CapstanNoDuties
        expr: >-
          capstan_validators{state="ready"} > 0
          unless on (instance, job) sum by (instance, job) (increase(capstan_duties_ended_total[10m])) > 0
        for: 30m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has validators and did nothing for them in half an hour"
          description: "Look at the beacon nodes and the registry in /v1/status, and at the log."

      - alert: CapstanSharesNotReady
        expr: capstan_shares_ready < capstan_validators_mine unless on (instance, job) capstan_observer == 1
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot sign for some of its validators"
          description: >-
            New validators wait for one to two epochs. After that, a cluster is liquidated or a share cannot be used: `capstan validators` names
            each with its cause.

      - alert: CapstanShareUnusable
        expr: capstan_validators{state="share_unusable"} > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} validators with a share that cannot sign"
          description: "`capstan validators --state share_unusable` names them with the cause. The owner has to register them again."

      - alert: CapstanRunwayLow
        expr: capstan_cluster_runway_days < 30
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "The cluster of {{ $labels.owner }} with operators {{ $labels.operators }} can be liquidated in {{ $value }} days"
          description: "Its owner has to deposit into it. /v1/clusters has its balance and what it pays."

      - alert: CapstanFundsUnread
        expr: capstan_clusters_unread > 0
        for: 2h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot read the funds of {{ $value }} clusters, so it cannot warn of their liquidation"
          description: "`capstan status` says why. The execution client has to answer eth_call, and have the logs of the cluster's last change; the beacon node has to serve its queues."

      - alert: CapstanCommitteeWithoutQuorum
        expr: capstan_committee_spare_operators < 0
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "The committee of operators {{ $labels.operators }} has no quorum: its validators do nothing"
          description: "/v1/committees shows who is missing. Contact those operators."

      - alert: CapstanCommitteeNeedsEveryone
        expr: capstan_committee_spare_operators == 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "The committee of operators {{ $labels.operators }} loses its quorum with the next operator that fails"
          description: "/v1/committees shows who is missing. Contact those operators, and do not restart this node before they are back."

      - alert: CapstanOperatorMissing
        expr: capstan_operator_participation_percent < 50
        for: 2h
        labels: { severity: ticket }
        annotations:
          summary: "Operator {{ $labels.operator }} takes part in {{ $value }} % of the duties that {{ $labels.instance }} shares with it"
          description: "If it is one operator, contact it. If it is many, this node is badly connected: look at its peers and ports."

      - alert: CapstanFewPeers
        expr: capstan_peers_connected < 4 and on (instance, job) capstan_validators_mine > 0
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has only {{ $value }} peers"
          description: "Open the TCP and UDP port of the node to the outside, and check p2p.external_address. /v1/peers shows who left and why."

      - alert: CapstanSubnetDeaf
        expr: capstan_subnets_troubled{problem="deaf"} > 0
        # The node has searched for other peers twice by then.
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has peers on {{ $value }} of its subnets, and hears none of the messages that others send there"
          description: "`capstan status` names the subnets. Add the committees' other operators to p2p.trusted_peers, and restart."

      - alert: CapstanSubnetSilent
        expr: capstan_subnets_troubled{problem="silent"} > 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} hears nobody on {{ $value }} of its subnets: it is deaf there, or the other operators are down"
          description: "`capstan status` names the operators. Ask them whether they serve the committee; if so, add them to p2p.trusted_peers."

      - alert: CapstanSubnetWithoutMesh
        expr: capstan_subnets_troubled{problem="no_mesh"} > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has peers but no mesh on {{ $value }} of its subnets, so messages come late"
          description: "`capstan status` names the subnets. Look at their peers' scores in /v1/peers, and open the TCP and UDP port."

      - alert: CapstanClockOff
        expr: capstan_clock_off == 1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "The clock of {{ $labels.instance }} is off"
          description: "See that chrony or systemd-timesyncd runs, here and at the beacon nodes."

      - alert: CapstanRegistryTooOld
        expr: capstan_registry_too_old == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} signs no attestations or blocks: it cannot read the contract"
          description: "`capstan status` tells whether the execution client or the chain lacks blocks. Fix the client, or add another one to execution.urls. Signing resumes by itself."

      - alert: CapstanForkAhead
        expr: capstan_fork_problem_begins_seconds - time() < 30 * 86400
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot follow the fork {{ $labels.fork }} in {{ $value | humanizeDuration }}"
          description: "Upgrade this node, or the beacon node that differs, before the fork: from its first epoch on nothing is signed. /v1/status has the details under forks."

      - alert: CapstanFeesGoElsewhere
        expr: increase(capstan_blocks_with_other_fee_recipient[1h]) > 0
        labels: { severity: page }
        annotations:
          summary: "A beacon node of {{ $labels.instance }} built a block for another address than the owner's"
          description: "The beacon node ignores the fee recipients that it is told: check its fee recipient settings."

      # In the next three a counter appears with its first count, which `increase` does not see; `unless ... offset` does.
      - alert: CapstanOwnerNotPaid
        expr: >-
          max by (instance, job, leader, flaw) (
            max_over_time(capstan_recent_wrong_blocks{signed="true", flaw!="parent"}[1h])
            or increase(capstan_wrong_blocks_total{flaw="unpaid"}[1h]) > 0
            or count_over_time(capstan_wrong_blocks_total{flaw="unpaid"}[1h]) < on (instance, job) group_left sum_over_time(up[1h])
            unless last_over_time(capstan_wrong_blocks_total[1d] offset 1h)
          )
        labels: { severity: page }
        annotations:
          summary: "A committee of {{ $labels.instance }} signed a block of operator {{ $labels.leader }} that does not pay the owner"
          description: "Tell that operator before it leads again, and the owner. `capstan events --type proposal.wrong` has the slot and the addresses."

      - alert: CapstanWrongBlock
        expr: >-
          max by (instance, job, leader, flaw) (
            max_over_time(capstan_recent_wrong_blocks[1d])
            or increase(capstan_wrong_blocks_total[1d]) > 0
            or capstan_wrong_blocks_total unless last_over_time(capstan_wrong_blocks_total[1d] offset 1d)
          )
        labels: { severity: ticket }
        annotations:
          summary: "Operator {{ $labels.leader }} proposed a wrong block to a committee of {{ $labels.instance }}: {{ $labels.flaw }}"
          description: "Ask that operator to check its beacon nodes and relays. `capstan events --type proposal.wrong` has the slot, and `capstan duty SLOT` the details."

      - alert: CapstanPreferencesFail
        expr: >-
          max by (instance, job, reason) (
            increase(capstan_duties_ended_total{role="proposer_preferences", outcome="failed", reason!~"node_stopped|committee_left"}[1h]) > 0
            or capstan_duties_ended_total{role="proposer_preferences", outcome="failed", reason!~"node_stopped|committee_left"}
            unless last_over_time(capstan_duties_ended_total{role="proposer_preferences", outcome="failed"}[1d] offset 1h)
          )
        labels: { severity: ticket }
        annotations:
          summary: "Proposer preferences failed at {{ $labels.instance }}: {{ $labels.reason }}"
          description: "Without them a block has no bids, and may pay another address. `capstan duties --failed --role proposer_preferences` says what to do."

      - alert: CapstanRegistrationsFail
        expr: >-
          sum by (instance, job) (increase(capstan_duties_ended_total{role="validator_registration", outcome="failed"}[3h]))
          / sum by (instance, job) (increase(capstan_duties_ended_total{role="validator_registration", outcome=~"submitted|failed"}[3h])) > 0.5
        for: 2h
        labels: { severity: ticket }
        annotations:
          summary: "Most builder registrations of {{ $labels.instance }} fail"
          description: "Relays learn of no new validator or fee recipient. `capstan duties --failed --role validator_registration` says what to do."

      - alert: CapstanRegistrationsDiffer
        expr: increase(capstan_registrations_differ[1d]) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "Operator {{ $labels.operator }} signs different builder registrations: {{ $labels.differs }}"
          description: "Registrations need a quorum for the same values. Agree on proposals.gas_limit with that operator."

      - alert: CapstanLiquidationAhead
        expr: capstan_cluster_unreported_ether > 0 and capstan_cluster_runway_days < 7 and on (instance, job) capstan_observer == 1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "The cluster of {{ $labels.owner }} with operators {{ $labels.operators }} cannot pay for {{ $value }} more ETH"
          description: "The oracles' next report may liquidate it. Its owner has to deposit into it now."

      - alert: CapstanClusterLiquidated
        expr: capstan_clusters_liquidated > 0 and on (instance, job) capstan_observer == 1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} clusters that {{ $labels.instance }} observes are liquidated"
          description: "Their validators do nothing until the owner reactivates them. `capstan status` names them."

      - alert: CapstanNothingObserved
        expr: capstan_validators_mine == 0 and on (instance, job) capstan_observer == 1
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "The observer {{ $labels.instance }} follows no validator"
          description: "Check the addresses and ids under [observer]."

      - alert: CapstanNotIncluded
        expr: >-
          sum by (instance, job) (increase(capstan_duty_warnings_total{warning=~"not_included|not_canonical"}[30m]))
          / sum by (instance, job) (increase(capstan_duties_ended_total{outcome="submitted", role=~"attester|sync_committee|proposer"}[30m])) > 0.1
        for: 30m
        labels: { severity: page }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the submitted duties of {{ $labels.instance }} reach no block"
          description: "Look at the beacon nodes' peers. At an observer it may also mean that an operator sends bad signatures."

      - alert: CapstanEventsBacklog
        expr: >-
          capstan_events_backlog > 0
          and (increase(capstan_events_delivered_total[30m]) == 0 or capstan_events_backlog > 10000)
        for: 45m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} events of {{ $labels.instance }} wait for the subscriber {{ $labels.subscriber }}"
          description: "It is down or too slow. `capstan events subscribers` shows the last problem."

      - alert: CapstanEventsDeadLetters
        expr: capstan_events_dead_letters > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The subscriber {{ $labels.subscriber }} refused {{ $value }} events of {{ $labels.instance }}"
          description: "`capstan events dead-letters` shows its answers. Fix it, then run `capstan events resend`."

      - alert: CapstanStandbyNobodyActive
        expr: capstan_standby_lease_held == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} sees no active machine in its standby group"
          description: "If every machine says so, the operator signs nothing. Look at etcd first."

      - alert: CapstanStandbyNoSpare
        expr: capstan_standby_spare_machines == 0 and capstan_standby_active == 1
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "No standby machine is eligible to replace {{ $labels.instance }}"
          description: "`capstan status` lists the machines and their obstacles."

      - alert: CapstanStandbyFlapping
        expr: increase(capstan_standby_takeovers_total[1h]) > 3
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} keeps losing and taking the lease"
          description: "Its log says why each time."

      - alert: CapstanSignerDown
        expr: capstan_signer_up == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} cannot use its remote signer"
          description: "This node signs nothing. `capstan status` gives the cause."

      - alert: CapstanSignerSharesMissing
        expr: capstan_signer_shares{state="missing"} > 0 and ignoring (state) capstan_signer_up == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The signer of {{ $labels.instance }} lacks {{ $value }} shares"
          description: "The node's log names the validators and the cause."

      - alert: CapstanSignerFailing
        expr: sum without (outcome) (increase(capstan_signer_requests_total{outcome!="signed"}[10m])) > 0 and capstan_signer_up == 1
        for: 20m
        labels: { severity: page }
        annotations:
          summary: "The signer of {{ $labels.instance }} keeps refusing or missing requests"
          description: "The node's log says why. If it says slashable, look for another node on this signer."

      - alert: CapstanSignerForkUnsupported
        expr: capstan_signer_fork_unsupported == 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The signer of {{ $labels.instance }} cannot sign the duties of a scheduled fork"
          description: "`capstan status` names the epoch and what to do before it."
