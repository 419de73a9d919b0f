# Alert rules for Prometheus 2.42 or later. Load them with `rule_files` and scrape the node's /metrics every 15 s. ALERTS.md explains them.
# severity: page = money is being lost or soon will be; ticket = look at it within a day.
# Rules read the results of those above them, so keep them in one group and in this order: causes, their symptoms, tickets.
groups:
  - name: capstan
    rules:
      # The root causes that are worth a page, each with the `part` to mend: the party at fault, unless the code is named here.
      # A rule waits for a part and not for a code, so a code that changes neither restarts the wait nor pages again.
      - record: capstan:paging_cause
        expr: >-
          label_replace(label_replace(label_replace(label_replace(label_replace(label_replace(label_replace(
            capstan_cause{urgency="page", is_root="true"},
            "part", "$1", "fault", "(.*)"),
            "part", "$1", "code", "(disk_full|history_failed|journal_failed|subnet_deaf|validator_slashed|slashing_brake|second_signer|beacon_node_other_branch)"),
            "part", "registry", "code", "registry_too_old|chain_halted|no_new_blocks"),
            "part", "clock", "code", "clock_.*|silent_until"),
            "part", "peers", "code", "no_peers|duplicate_check_inconclusive"),
            "part", "committee", "code", "committee_no_quorum|committee_never_decides"),
            "part", "standby", "code", "etcd_unavailable|standby_.*")

      # `without` and not `by`, here and below: an alert keeps its target's labels, by which it may be routed.
      - record: capstan:paging_part
        expr: group without (code, fault, stops, urgency, is_obstacle, is_root) (capstan:paging_cause)

      - alert: CapstanDown
        expr: up{job=~".*capstan.*"} == 0
        for: 2m
        labels: { severity: page, stops: duties }
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: >-
            The node or its machine is down, or /metrics is not reachable. Look at the service's last log lines. After exit code 3,
            somebody must decide first: never start a duplicate instance of the operator.
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstandown'

      - alert: CapstanDiskFull
        expr: capstan:paging_part{part="disk_full"}
        keep_firing_for: 5m
        labels: { severity: page, stops: duties }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          description: "Free space or enlarge the disk; the node resumes by itself. Never delete the slashing protection database."
          code: disk_full
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstandiskfull'

      - alert: CapstanHistoryFailed
        expr: >-
          capstan:paging_part{part="history_failed"}
          unless on (instance, job) ALERTS{part="disk_full"}
        for: 1m
        keep_firing_for: 5m
        labels: { severity: page, stops: duties }
        annotations:
          summary: "{{ $labels.instance }} signs no attestations or blocks: its slashing protection database cannot be written"
          description: "Fix the disk; `capstan status` has the error. The node tries again in each slot. Never delete the database."
          code: history_failed
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanhistoryfailed'

      - alert: CapstanJournalFailed
        expr: >-
          capstan:paging_part{part="journal_failed"}
          unless on (instance, job) ALERTS{part=~"disk_full|history_failed"}
        for: 1m
        keep_firing_for: 5m
        labels: { severity: page }
        annotations:
          summary: "The journal of {{ $labels.instance }} cannot be written: no event goes out"
          description: "Duties continue, but slashing protection is on the same disk. Fix the disk; the journal resumes by itself."
          code: journal_failed
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanjournalfailed'

      - alert: CapstanClockOff
        expr: capstan:paging_part{part="clock"}
        for: 2m
        keep_firing_for: 5m
        labels: { severity: page, stops: duties }
        annotations:
          summary: "The clock of {{ $labels.instance }} is off"
          description: "See that chrony or systemd-timesyncd runs, here and at the beacon nodes."
          code: &codes >-
            {{ range $at, $cause := printf "capstan:paging_cause{instance=%q, job=%q, part=%q}" $labels.instance $labels.job $labels.part | query | sortByLabel "code" -}}
            {{ if $at }} {{ end }}{{ $cause.Labels.code }}{{ end }}
          runbook_url: &remedy >-
            {{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/TROUBLESHOOTING.md#
            {{- with printf "capstan:paging_cause{instance=%q, job=%q, part=%q}" $labels.instance $labels.job $labels.part | query | sortByLabel "code" -}}
            {{ first . | label "code" }}{{ else }}the-node-is-not-ready{{ end }}

      - alert: CapstanExecutionClientFailing
        expr: capstan:paging_part{part="execution_client"}
        for: 3m
        keep_firing_for: 5m
        labels: { severity: page, stops: duties }
        annotations:
          summary: "{{ $labels.instance }} has no working execution client"
          description: "`capstan status` names the client and its response. Fix it, or add another one to execution.urls."
          code: *codes
          runbook_url: *remedy

      - alert: CapstanBeaconNodeFailing
        expr: capstan:paging_part{part="beacon_node"}
        for: 2m
        keep_firing_for: 5m
        labels: { severity: page, stops: duties }
        annotations:
          summary: >-
            {{ $labels.instance }} has no working beacon node:
            {{- $nodes := printf "capstan_beacon_node_ready{instance=%q, job=%q}" $labels.instance $labels.job }}
            {{- range or (query (print $nodes " == 0")) (query $nodes) | sortByLabel "node" }} {{ .Labels.node }}{{ end }}
          description: "`capstan status` has its response. Fix it, or add another one to beacon.urls."
          code: *codes
          runbook_url: *remedy

      - alert: CapstanRegistryTooOld
        expr: >-
          capstan:paging_part{part="registry"}
          unless on (instance, job) ALERTS{part=~"disk_full|execution_client"}
        for: 1m
        keep_firing_for: 5m
        labels: { severity: page, stops: duties }
        annotations:
          summary: "{{ $labels.instance }} signs no attestations or blocks: it cannot read the contract"
          description: "`capstan status` tells whether the execution client or the chain lacks blocks. Signing resumes by itself."
          code: *codes
          runbook_url: *remedy

      - alert: CapstanSignerDown
        expr: capstan:paging_part{part="signer"}
        for: 1m
        keep_firing_for: 5m
        labels: { severity: page, stops: duties }
        annotations:
          summary: "{{ $labels.instance }} cannot use its remote signer"
          description: "This node's signatures are missing or late. `capstan status` gives the cause."
          code: *codes
          runbook_url: *remedy

      - alert: CapstanNoPeers
        expr: capstan:paging_part{part="peers"}
        for: 3m
        keep_firing_for: 5m
        labels: { severity: page, stops: duties }
        annotations:
          summary: "{{ $labels.instance }} is cut off from the other operators"
          description: "Check this machine's network, and that its TCP and UDP port are open. /v1/peers shows who left and why."
          code: *codes
          runbook_url: *remedy

      - alert: CapstanSubnetDeaf
        expr: capstan_subnets_troubled{problem="deaf"} > 0 unless on (instance, job) capstan_cause{code="subnet_deaf", is_root="false"}
        # The node has searched for other peers twice by then.
        for: 5m
        keep_firing_for: 5m
        labels: { severity: page, stops: duties }
        annotations:
          summary: "{{ $labels.instance }} has peers on {{ $value }} of its subnets, and hears none of the messages that others send there"
          description: "`capstan status` names the subnets. Add the committees' other operators to p2p.trusted_peers, and restart."
          code: subnet_deaf
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstansubnetdeaf'

      # Unless this machine may not take the lease for a cause that has its own page.
      - alert: CapstanStandbyNobodyActive
        expr: >-
          capstan_standby_lease_held == 0
          unless on (instance, job) (ALERTS{part="clock"} unless on (instance, job) capstan:paging_cause{part="standby"})
        for: 2m
        labels: { severity: page, stops: duties }
        annotations:
          summary: "{{ $labels.instance }} sees no active machine in its standby group"
          description: "If every machine says so, the operator signs nothing. Look at etcd first."
          code: >-
            {{ range $at, $cause := printf "capstan:paging_cause{instance=%q, job=%q, part='standby'}" $labels.instance $labels.job | query | sortByLabel "code" -}}
            {{ if $at }} {{ end }}{{ $cause.Labels.code }}{{ end }}
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanstandbynobodyactive'

      # Every part that has no rule of its own, and the loss of all committees.
      - alert: CapstanNotReady
        expr: >-
          capstan:paging_part{
            part!~"disk_full|history_failed|journal_failed|clock|execution_client|beacon_node|registry|signer|peers|subnet_deaf",
            part!~"standby|committee|validator_slashed|slashing_brake|second_signer|beacon_node_other_branch"
          }
          or capstan:paging_part{part="standby"} unless on (instance, job) capstan_standby_lease_held == 0
          or capstan:paging_part{part="committee"} and on (instance, job) capstan_cause{code="no_committee_works", is_obstacle="true"}
        for: 5m
        keep_firing_for: 5m
        labels: { severity: page, stops: duties }
        annotations:
          summary: >-
            {{ $labels.instance }} cannot do its duties
            {{- range printf "capstan:paging_cause{instance=%q, job=%q, part=%q}" $labels.instance $labels.job $labels.part | query | sortByLabel "code" }}: {{ .Labels.code }}{{ end }}
          description: "`capstan status` says why, and what to do. A restart does not help."
          code: *codes
          runbook_url: *remedy

      # Crashes, and causes that come and go or take turns, outlast none of the waits above: this pages when they fill ten minutes of thirty.
      - alert: CapstanKeepsFailing
        expr: >-
          count_over_time(group without (part, code, fault, stops, urgency, is_obstacle, is_root) (
            capstan:paging_cause{is_obstacle="true"} or up{job=~".*capstan.*"} == 0
          )[30m:15s]) > 40
          unless on (instance, job) max_over_time(ALERTS{alertstate="firing", alertname!="CapstanKeepsFailing", stops="duties"}[30m])
          unless on (instance, job) max_over_time(ALERTS{alertstate="firing", part="journal_failed"}[30m])
        labels: { severity: page, stops: duties }
        annotations:
          summary: "{{ $labels.instance }} is down or not ready again and again"
          description: "`capstan events --type node.not_ready` has each time with its cause, and the log has crashes."
          code: >-
            {{ range $at, $cause := printf "group by (code) (max_over_time(capstan:paging_cause{instance=%q, job=%q, is_obstacle='true'}[1800s]))" $labels.instance $labels.job | query | sortByLabel "code" -}}
            {{ if $at }} {{ end }}{{ $cause.Labels.code }}{{ end }}
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstankeepsfailing'

      # The dead committees that nobody has acknowledged and that no trouble of this node explains.
      - record: capstan:dead_committee:now
        expr: >-
          capstan_committee_validators{state=~"no_quorum|never_decides", acknowledged="false"}
          and on (instance, job) capstan:paging_cause{part="committee"}

      # One that has died twice in half an hour, for more than ten minutes in all, counts as dead in between too.
      - record: capstan:dead_committee
        expr: >-
          capstan:dead_committee:now
          or on (instance, job, committee) (
            topk by (instance, job, committee) (1, last_over_time(capstan:dead_committee:now[10m]))
            and on (instance, job, committee) count_over_time(group by (instance, job, committee) (capstan:dead_committee:now)[30m:1m]) > 10
            and on (instance, job, committee) count_over_time(group by (instance, job, committee) (
              capstan:dead_committee:now unless on (instance, job, committee) capstan:dead_committee:now offset 60s
            )[30m:1m]) > 1
            unless on (instance, job, committee) capstan_committee_validators{acknowledged="true"}
          )

      # The loss of all committees holds back a new page of these two, but does not end one that is open.
      - alert: CapstanCommitteeWithoutQuorum
        expr: >-
          max without (state, acknowledged) (capstan:dead_committee{common_operator=""})
          and on (instance, job) count by (instance, job) (capstan:dead_committee{common_operator=""}) <= 3
          unless on (instance, job) (
            ALERTS{alertname="CapstanNotReady", alertstate="firing", part="committee"}
            unless on (instance, job) ALERTS{alertname="CapstanCommitteeWithoutQuorum", alertstate="firing"}
          )
        for: 10m
        keep_firing_for: 5m
        labels: { severity: page }
        annotations:
          summary: "The committee of operators {{ $labels.operators }} decides nothing: {{ $value }} validators, mainly of {{ $labels.owner }}, miss their duties"
          description: "`capstan status` says who is missing. Contact them and the owner. If it stays dead, add it to committees.acknowledged."
          code: >-
            {{ range printf "capstan:dead_committee{instance=%q, job=%q, committee=%q}" $labels.instance $labels.job $labels.committee | query -}}
            committee_{{ .Labels.state }}{{ end }}
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstancommitteewithoutquorum'

      # One page for all the committees that lack the same operator, and one for more than three others.
      - alert: CapstanCommitteesDown
        expr: >-
          (
            count without (committee, operators, owner, state, acknowledged) (capstan:dead_committee{common_operator!=""})
            or count without (committee, operators, owner, state, acknowledged) (capstan:dead_committee{common_operator=""}) > 3
          )
          unless on (instance, job) (
            ALERTS{alertname="CapstanNotReady", alertstate="firing", part="committee"}
            unless on (instance, job) ALERTS{alertname="CapstanCommitteesDown", alertstate="firing"}
          )
        for: 10m
        keep_firing_for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} committees of {{ $labels.instance }} decide nothing{{ with $labels.common_operator }}: all lack operator {{ . }}{{ end }}"
          description: >-
            `capstan status` says who is missing. The largest:
            {{- range printf "sort_desc(topk(3, capstan:dead_committee{instance=%q, job=%q, common_operator=%q}))" $labels.instance $labels.job $labels.common_operator | query }}
            operators {{ .Labels.operators }} with {{ .Value }} validators, mainly of {{ .Labels.owner }}.{{ end }}
          code: >-
            {{ range $at, $one := printf "group by (state) (capstan:dead_committee{instance=%q, job=%q, common_operator=%q})" $labels.instance $labels.job $labels.common_operator | query | sortByLabel "state" -}}
            {{ if $at }} {{ end }}committee_{{ $one.Labels.state }}{{ end }}
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstancommitteesdown'

      # The next four rest on gauges: `increase` misses what happened before the first scrape after a start.
      - alert: CapstanValidatorSlashed
        expr: capstan_validator_slashed == 1
        labels: { severity: page }
        annotations:
          summary: "The validator {{ $labels.validator }} of {{ $labels.instance }} was slashed"
          description: "Its key may sign elsewhere too, and so may the owner's other keys. Tell the owner and the other operators now. `capstan status` says whether the brake has stopped those keys."
          code: validator_slashed
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanvalidatorslashed'

      # For its first hour a slashing has paged already.
      - alert: CapstanSlashingBrakeEngaged
        expr: >-
          capstan_slashing_brake_engaged == 1
          unless on (instance, job) (capstan_validator_slashed unless last_over_time(capstan_validator_slashed[1d] offset 1h))
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has stopped the validators of the owner {{ $labels.owner }} after a slashing or a double vote"
          description: "Have the owner stop whatever else signs with its keys. Then run `capstan release-brake {{ $labels.owner }}`."
          code: slashing_brake
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanslashingbrakeengaged'

      - alert: CapstanSecondSigner
        expr: capstan:paging_part{part="second_signer"}
        for: 1m
        # After a restart the node needs three epochs to be sure again.
        keep_firing_for: 25m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} holds validators that somebody else signs for"
          description: "`capstan validators` names them. Have the owner stop the other client, or remove them."
          code: second_signer
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstansecondsigner'

      # The nodes whose failures have had their page, until these have left the windows of the rules below.
      - record: capstan:failures_explained
        expr: group by (instance, job) (max_over_time(ALERTS{alertstate="firing", stops="duties"}[15m]))

      # Not `increase`, which misses a counter's first count.
      - record: capstan:failed_proposals:15m
        expr: >-
          sum by (instance, job, dead_committee) (
            capstan_duties_ended_total{role="proposer", outcome="failed"} - capstan_duties_ended_total offset 15m >= 0
            or capstan_duties_ended_total{role="proposer", outcome="failed"}
          )

      # Unless a cause has paged or is about to, a committee may be dying or has just died, only dead committees have failed, or CapstanPayloadLost tells.
      - alert: CapstanProposalFailed
        expr: >-
          (capstan_recent_proposals_failed > 0 or increase(capstan_proposals_failed_total[10m]) > 0)
          unless on (instance, job) (capstan:failures_explained or ALERTS{stops="duties"})
          unless on (instance, job) (
            capstan_cause{code=~"others_hold_up_duties|duties_held_up"}
            unless on (instance, job) capstan_cause{code=~"others_hold_up_duties|duties_held_up"} offset 3m
          )
          unless on (instance, job) (
            capstan_committee_validators{state=~"no_quorum|never_decides", acknowledged="false"}
            unless on (instance, job, committee) capstan_committee_validators{state=~"no_quorum|never_decides"} offset 15m
          )
          unless on (instance, job) (
            capstan:failed_proposals:15m{dead_committee="true"} > 0 unless on (instance, job) capstan:failed_proposals:15m{dead_committee=""} > 0
          )
          unless on (instance, job) capstan_recent_proposals_failed <= on (instance, job) sum by (instance, job) (
            capstan_recent_payloads_lost{cause=~"payload_(refused|unconfirmed|not_signed)"}
          )
        # The node needs a few slots to know the cause.
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "A proposal failed at {{ $labels.instance }}"
          description: "`capstan duties --failed --role proposer` names the slot, and `capstan duty SLOT` what to do before the next one."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanproposalfailed'

      - alert: CapstanProposalLost
        expr: capstan_recent_proposals_lost > 0 or increase(capstan_proposals_lost_at_finality_total[10m]) > 0
        labels: { severity: page }
        annotations:
          summary: "A block of {{ $labels.instance }} was submitted and is not in the chain"
          description: "Search the log for `proposal lost`; `capstan duty SLOT` shows when it was submitted. Look at the relay and the beacon node."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanproposallost'

      - alert: CapstanPayloadLost
        expr: capstan_recent_payloads_lost{cause!="payload_withheld"} > 0
        labels: { severity: page }
        annotations:
          summary: "A block of {{ $labels.instance }} is in the chain without its payload, and paid no fees: {{ $labels.cause }}"
          description: "Search the log for `payload lost`. `capstan duty SLOT` shows who was to publish the payload, and what to do."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanpayloadlost'

      # Registrations and preferences are sent again, and have alerts of their own. So do the brake, a second signer and dead committees.
      - record: capstan:failed_duties:ratio15m
        expr: >-
          sum by (instance, job) (increase(capstan_duties_ended_total{outcome="failed", dead_committee="", reason!~"slashing_brake|doppelganger", role!~"validator_registration|proposer_preferences"}[15m]))
          / sum by (instance, job) (increase(capstan_duties_ended_total{outcome=~"submitted|failed", dead_committee="", reason!~"slashing_brake|doppelganger", role!~"validator_registration|proposer_preferences"}[15m]))

      # A committee's first failures come before the node knows that it is dead. That does not excuse what failed an hour ago too.
      - alert: CapstanDutiesFail
        expr: >-
          capstan:failed_duties:ratio15m > 0.05
          unless on (instance, job) capstan:failures_explained
          unless on (instance, job) (
            capstan_committee_validators{state=~"no_quorum|never_decides"}
            unless on (instance, job, committee) capstan_committee_validators{state=~"no_quorum|never_decides"} offset 15m
            unless on (instance, job) capstan:failed_duties:ratio15m offset 1h > 0.05
          )
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the duties of {{ $labels.instance }} fail"
          description: "`capstan duties --failed` names the reasons, and `capstan duty SLOT` what to do."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstandutiesfail'

      - alert: CapstanNoDuties
        expr: >-
          capstan_validators{state="ready"} > 0
          unless on (instance, job) sum by (instance, job) (increase(capstan_duties_ended_total[10m])) > 0
          unless on (instance, job) capstan_validators{state="ready"} <= on (instance, job) capstan_validators_in_dead_committees
          unless on (instance, job) capstan:failures_explained
        for: 30m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has validators and did nothing for them in half an hour"
          description: "Look at the beacon nodes and the registry in /v1/status, and at the log."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstannoduties'

      # By role, since a seat in the sync committee has few duties beside all attestations. One miss is bad luck. Blocks have CapstanProposalLost.
      - alert: CapstanNotIncluded
        expr: >-
          (sum by (instance, job, role) (increase(capstan_duty_warnings_total{warning="not_included"}[30m])) > 1.5)
          / sum by (instance, job, role) (increase(capstan_duties_ended_total{outcome="submitted"}[30m])) > 0.1
          unless on (instance, job) capstan:failures_explained
        for: 30m
        labels: { severity: page }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the submitted {{ $labels.role }} duties of {{ $labels.instance }} reach no block"
          description: "Look at the beacon nodes' peers. At an observer it may also mean that an operator sends bad signatures."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstannotincluded'

      - alert: CapstanFewPeers
        expr: >-
          capstan_peers_connected < 4 and on (instance, job) capstan_validators_mine > 0
          unless on (instance, job) ALERTS{part="peers", alertstate="firing"}
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has only {{ $value }} peers"
          description: "Open the TCP and UDP port of the node to the outside, and check p2p.external_address. /v1/peers shows who left and why."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanfewpeers'

      - alert: CapstanSignerFailing
        expr: >-
          sum without (outcome) (increase(capstan_signer_requests_total{outcome!="signed"}[10m])) > 0 and capstan_signer_up == 1
          unless on (instance, job) capstan:failures_explained
        for: 20m
        labels: { severity: page }
        annotations:
          summary: "The signer of {{ $labels.instance }} keeps refusing or missing requests"
          description: "The node's log says why. If it says slashable, look for another node on this signer."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstansignerfailing'

      - alert: CapstanFeesGoElsewhere
        expr: increase(capstan_blocks_with_other_fee_recipient[1h]) > 0
        labels: { severity: page }
        annotations:
          summary: "A beacon node of {{ $labels.instance }} built a block for another address than the owner's"
          description: "The beacon node ignores the fee recipients that it is told: check its fee recipient settings."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanfeesgoelsewhere'

      # Here, in CapstanWrongBlock and in CapstanPreferencesFail a counter appears with its first count, which `increase` does not see; `unless ... offset` does.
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
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanownernotpaid'

      - alert: CapstanLiquidationAhead
        expr: capstan_cluster_unreported_ether > 0 and capstan_cluster_runway_days < 7 and on (instance, job) capstan_observer == 1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "The cluster of {{ $labels.owner }} with operators {{ $labels.operators }} cannot pay for {{ $value }} more ETH"
          description: "The oracles' next report may liquidate it. Its owner has to deposit into it now."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanliquidationahead'

      - alert: CapstanBeaconNodeOtherBranch
        expr: capstan_beacon_node_standing{state="other_branch"} == 1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "The beacon node {{ $labels.node }} of {{ $labels.instance }} follows another branch of the chain"
          description: "Duties stay with the first node in beacon.urls. Find out which branch is valid."
          code: beacon_node_other_branch
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanbeaconnodeotherbranch'

      - alert: CapstanClusterLiquidated
        expr: capstan_clusters_liquidated > 0 and on (instance, job) capstan_observer == 1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} clusters that {{ $labels.instance }} observes are liquidated"
          description: "Their validators do nothing until the owner reactivates them. `capstan status` names them."
          code: cluster_liquidated
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanclusterliquidated'

      - alert: CapstanDiskLow
        expr: group without (code, fault, stops, urgency, is_obstacle, is_root) (capstan_cause{code="disk_low", is_root="true"})
        for: 10m
        keep_firing_for: 30m
        labels: { severity: ticket }
        annotations:
          summary: >-
            The disk of {{ $labels.instance }} is nearly full
            {{- range printf "min(capstan_disk_free_bytes{instance=%q, job=%q})" $labels.instance $labels.job | query }}: {{ humanize1024 .Value }}B are free{{ end }}
          description: "Free space or enlarge the disk: on a full one the node stops signing."
          code: disk_low
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstandisklow'

      - alert: CapstanSpareBeaconNodeDown
        expr: >-
          capstan_beacon_node_ready == 0 and on (instance, job) capstan_cause{code="spare_beacon_node_down", is_root="true"}
          unless capstan_beacon_node_optimistic > 0
          unless capstan_beacon_node_left_out > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The beacon node {{ $labels.node }} of {{ $labels.instance }} is down or behind"
          description: "Duties continue on the others, with one fallback fewer. `capstan status` has its response."
          code: spare_beacon_node_down
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstansparebeaconnodedown'

      - alert: CapstanBeaconNodeOptimistic
        expr: >-
          capstan_beacon_node_optimistic > 0
          unless on (instance, job) capstan_cause{code="beacon_node_optimistic", is_root="false"}
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The beacon node {{ $labels.node }} of {{ $labels.instance }} is optimistic, or its execution client is offline"
          description: "Its execution client is offline or syncing: fix that."
          code: beacon_node_optimistic
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanbeaconnodeoptimistic'

      - alert: CapstanBeaconNodeBehind
        expr: avg_over_time(capstan_beacon_node_standing{state="behind"}[10m]) > 0.5
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The beacon node {{ $labels.node }} of {{ $labels.instance }} lacks blocks that another one has"
          description: "It cannot serve as a fallback while it is behind. Check its peers and its execution client."
          code: beacon_node_behind
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanbeaconnodebehind'

      # A failure is remembered for two epochs, which is less than these 15 minutes.
      - alert: CapstanBeaconNodeUnresponsive
        expr: >-
          count_over_time(group without (call) (capstan_beacon_node_unanswered)[30m:1m]) > 15 and ignoring (call) capstan_beacon_node_unanswered
          unless on (instance, job) capstan_cause{code=~"beacon_node_failing|beacon_node_no_events", is_root="false"}
        keep_firing_for: 10m
        labels: { severity: ticket }
        annotations:
          summary: >-
            The beacon node {{ $labels.node }} of {{ $labels.instance }} does not respond to:
            {{- range printf "capstan_beacon_node_unanswered{instance=%q, job=%q, node=%q}" $labels.instance $labels.job $labels.node | query | sortByLabel "call" }} {{ .Labels.call }}{{ end }}
          description: "It reports that it is synced. Check its log and any proxy in front of it, or restart it. `capstan status` has the errors."
          code: beacon_node_failing
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanbeaconnodeunresponsive'

      - alert: CapstanBeaconNodeWrongDate
        expr: capstan_beacon_node_wrong_date > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The responses of the beacon node {{ $labels.node }} of {{ $labels.instance }} carry a wrong date"
          description: "Set the clock of its machine, or of the proxy in front of it."
          code: beacon_node_wrong_date
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanbeaconnodewrongdate'

      - alert: CapstanBeaconNodeLeftOut
        expr: capstan_beacon_node_left_out > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The beacon node {{ $labels.node }} of {{ $labels.instance }} lacks a fork and is left out"
          description: "Upgrade it, or take it out of beacon.urls: from the fork on it cannot serve as a fallback."
          code: beacon_node_outdated
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanbeaconnodeleftout'

      - alert: CapstanRelayFailing
        expr: >-
          capstan_beacon_node_relay{state="failing"} == 1
          unless on (instance, job) capstan_cause{code="relay_failing", is_root="false"}
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The relay of the beacon node {{ $labels.node }} of {{ $labels.instance }} is failing: its blocks earn no MEV"
          description: "Check that mev-boost runs and reaches its relays. `capstan status` has the beacon node's response."
          code: relay_failing
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanrelayfailing'

      - alert: CapstanBuildersMissing
        expr: capstan_cause{code="builders_missing"} == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} lists no builder: from Gloas on its blocks lose the relays' bids"
          description: "List your relays in proposals.builders, as the other operators of your committees do, and restart."
          code: builders_missing
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanbuildersmissing'

      - alert: CapstanFeeRecipientsRefused
        expr: >-
          capstan_beacon_node_fee_recipients_refused > 0
          unless on (instance, job) capstan_cause{code="fee_recipients_refused", is_root="false"}
        # One missed request shows for two epochs.
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The beacon node {{ $labels.node }} of {{ $labels.instance }} does not take the fee recipients"
          description: "Its blocks may pay another address than the owner's. `capstan status` has its response: check it and any proxy in front of it."
          code: fee_recipients_refused
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanfeerecipientsrefused'

      - alert: CapstanForkAhead
        expr: >-
          capstan_fork_problem_begins_seconds - time() < 30 * 86400
          unless on (instance, job) capstan_cause{code=~"fork_unsupported|fork_disputed"}
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot follow the fork {{ $labels.fork }} in {{ $value | humanizeDuration }}"
          description: "Upgrade this node, or the beacon node that differs, before the fork: from its first epoch on nothing is signed. /v1/status has the details under forks."
          code: fork_ahead
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanforkahead'

      - alert: CapstanOutOfDate
        expr: capstan_cause{code="out_of_date"} == 1
        for: 5m
        keep_firing_for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is out of date: SSV has changed in a way that it does not know"
          description: "`capstan status` has the evidence. Read SSV's announcements, and upgrade Capstan or the network file."
          code: out_of_date
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanoutofdate'

      - alert: CapstanStarved
        expr: avg_over_time(capstan_starved[30m]) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} keeps waiting for the CPU"
          description: "Move other work off the machine, or raise the CPU limit of its container. `capstan doctor` shows which."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanstarved'

      - alert: CapstanSharesNotReady
        expr: >-
          capstan_shares_ready < capstan_validators_mine
          unless on (instance, job) (capstan_observer == 1 or capstan_cause{code="history_failed"})
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot sign for some of its validators"
          description: >-
            New validators wait for one to two epochs. After that, a cluster is liquidated or a share cannot be used: `capstan validators` names
            each with its cause.
          code: >-
            {{ range printf "capstan_cause{instance=%q, job=%q, code='cluster_liquidated'}" $labels.instance $labels.job | query }}{{ .Labels.code }}{{ end }}
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstansharesnotready'

      - alert: CapstanShareUnusable
        expr: >-
          (
            capstan_validators{state="share_unusable"} - on (instance, job) group_left capstan_shares_awaiting_proof
            or capstan_validators{state="share_unusable"}
          ) > 0
          unless on (instance, job) capstan_cause{code="history_failed"}
          unless on (instance, job) (capstan_cause{code=~"shares_unproven|checkpoint_audit"} unless on (instance, job) capstan_cause{code="share_unusable"})
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} validators with a share that cannot sign"
          description: "`capstan validators --state share_unusable` names them with the cause. The owner has to register them again."
          code: share_unusable
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanshareunusable'

      - alert: CapstanScoreLow
        expr: min without (window) (capstan_score_estimate_percent) < 98.5
        for: 1h
        keep_firing_for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "The estimated score of {{ $labels.instance }} is {{ $value }} %"
          description: "A verified operator needs more than 98 %. `capstan status` names the steps, committees and hours that cost most."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanscorelow'

      - alert: CapstanRunwayLow
        expr: capstan_cluster_runway_days < 30
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "The cluster of {{ $labels.owner }} with operators {{ $labels.operators }} can be liquidated in {{ $value }} days"
          description: "Its owner has to deposit into it. /v1/clusters has its balance and what it pays."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanrunwaylow'

      - alert: CapstanFundsUnread
        expr: capstan_clusters_unread > 0
        for: 2h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot read the funds of {{ $value }} clusters, so it cannot warn of their liquidation"
          description: "`capstan status` says why. The execution client has to serve eth_call, and have the logs of the cluster's last change; the beacon node has to serve its queues."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanfundsunread'

      - alert: CapstanCommitteeNeedsEveryone
        expr: >-
          capstan_committee_spare_operators == 0
          unless on (instance, job, committee) capstan_committee_validators{state=~"no_quorum|never_decides"}
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "The committee of operators {{ $labels.operators }} loses its quorum with the next operator that fails"
          description: "/v1/committees shows who is missing. Contact those operators, and do not restart this node before they are back."
          code: committee_needs_everyone
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstancommitteeneedseveryone'

      - alert: CapstanOperatorMissing
        expr: capstan_operator_participation_percent < 50 unless on (instance, job) ALERTS{part="peers"}
        for: 2h
        labels: { severity: ticket }
        annotations:
          summary: "Operator {{ $labels.operator }} takes part in {{ $value }} % of the duties that {{ $labels.instance }} shares with it"
          description: "If it is one operator, contact it. If it is many, this node is badly connected: look at its peers and ports."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanoperatormissing'

      - alert: CapstanSubnetSilent
        expr: >-
          capstan_subnets_troubled{problem="silent"} > 0
          unless on (instance, job) capstan_cause{code="subnet_silent", is_root="false"}
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} hears nobody on {{ $value }} of its subnets: it is deaf there, or the other operators are down"
          description: "`capstan status` names the operators. Ask them whether they serve the committee; if so, add them to p2p.trusted_peers."
          code: subnet_silent
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstansubnetsilent'

      - alert: CapstanSubnetWithoutMesh
        expr: capstan_subnets_troubled{problem="no_mesh"} > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has peers but no mesh on {{ $value }} of its subnets, so messages come late"
          description: "`capstan status` names the subnets. Look at their peers' scores in /v1/peers, and open the TCP and UDP port."
          code: subnet_no_mesh
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstansubnetwithoutmesh'

      # The protocol pays the bid all the same, and no operator can mend it at night.
      - alert: CapstanPayloadWithheld
        expr: capstan_recent_payloads_lost{cause="payload_withheld"} > 0
        labels: { severity: ticket }
        annotations:
          summary: "A block of {{ $labels.instance }} is in the chain without its builder's payload"
          description: "Search the log for `payload lost`. `capstan duty SLOT` shows whether the block was late."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanpayloadwithheld'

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
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanwrongblock'

      - alert: CapstanPreferencesFail
        expr: >-
          max by (instance, job, reason) (
            increase(capstan_duties_ended_total{role="proposer_preferences", outcome="failed", dead_committee="", reason!~"node_stopped|committee_left"}[1h]) > 0
            or capstan_duties_ended_total{role="proposer_preferences", outcome="failed", dead_committee="", reason!~"node_stopped|committee_left"}
            unless last_over_time(capstan_duties_ended_total{role="proposer_preferences", outcome="failed"}[1d] offset 1h)
          )
        labels: { severity: ticket }
        annotations:
          summary: "Proposer preferences failed at {{ $labels.instance }}: {{ $labels.reason }}"
          description: "Without them a block has no bids, and may pay another address. `capstan duties --failed --role proposer_preferences` says why."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanpreferencesfail'

      - alert: CapstanRegistrationsFail
        expr: >-
          sum by (instance, job) (increase(capstan_duties_ended_total{role="validator_registration", dead_committee="", outcome="failed"}[3h]))
          / sum by (instance, job) (increase(capstan_duties_ended_total{role="validator_registration", dead_committee="", outcome=~"submitted|failed"}[3h])) > 0.5
        for: 2h
        labels: { severity: ticket }
        annotations:
          summary: "Most builder registrations of {{ $labels.instance }} fail"
          description: "Relays learn of no new validator or fee recipient. `capstan duties --failed --role validator_registration` says why."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanregistrationsfail'

      - alert: CapstanRegistrationsDiffer
        expr: increase(capstan_registrations_differ[1d]) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "Operator {{ $labels.operator }} signs different builder registrations: {{ $labels.differs }}"
          description: "Registrations need a quorum for the same values. Agree on proposals.gas_limit with that operator, or from Gloas on, on proposals.gloas_gas_limit."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanregistrationsdiffer'

      - alert: CapstanNothingObserved
        expr: capstan_validators_mine == 0 and on (instance, job) capstan_observer == 1
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "The observer {{ $labels.instance }} follows no validator"
          description: "Check the addresses and ids under [observer]."
          code: nothing_observed
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstannothingobserved'

      - alert: CapstanEventsBacklog
        expr: >-
          capstan_events_backlog > 0
          and (increase(capstan_events_delivered_total[30m]) == 0 or capstan_events_backlog > 10000)
        for: 45m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} events of {{ $labels.instance }} wait for the subscriber {{ $labels.subscriber }}"
          description: "It is down or too slow. `capstan events subscribers` shows the last problem."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstaneventsbacklog'

      - alert: CapstanEventsDeadLetters
        expr: capstan_events_dead_letters > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The subscriber {{ $labels.subscriber }} refused {{ $value }} events of {{ $labels.instance }}"
          description: "`capstan events dead-letters` shows its responses. Fix it, then run `capstan events resend`."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstaneventsdeadletters'

      - alert: CapstanStandbyNoSpare
        expr: capstan_standby_spare_machines == 0 and capstan_standby_active == 1
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "No standby machine is eligible to replace {{ $labels.instance }}"
          description: "`capstan status` lists the machines and their obstacles."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanstandbynospare'

      - alert: CapstanStandbyFlapping
        expr: increase(capstan_standby_takeovers_total[1h]) > 3
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} keeps losing and taking the lease"
          description: "Its log says why each time."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstanstandbyflapping'

      - alert: CapstanSignerSharesMissing
        expr: capstan_signer_shares{state="missing"} > 0 and ignoring (state) capstan_signer_up == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The signer of {{ $labels.instance }} lacks {{ $value }} shares"
          description: "The node's log names the validators and the cause."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstansignersharesmissing'

      - alert: CapstanSignerForkUnsupported
        expr: capstan_signer_fork_unsupported == 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The signer of {{ $labels.instance }} cannot sign the duties of a scheduled fork"
          description: "`capstan status` names the epoch and what to do before it."
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/ALERTS.md#capstansignerforkunsupported'

      # Every other cause that is worth a ticket, once it has filled 25 minutes of an hour, at a stretch or not.
      - alert: CapstanNeedsAttention
        expr: >-
          count_over_time(group without (fault, stops, urgency, is_obstacle, is_root) (capstan_cause{
            urgency="ticket", is_root="true",
            code!~"disk_low|spare_beacon_node_down|beacon_node_(optimistic|behind|failing|no_events|wrong_date|outdated)|relay_failing|builders_missing|fee_recipients_refused|fork_ahead|out_of_date",
            code!~"cluster_liquidated|share_unusable|committee_needs_everyone|subnet_(silent|no_mesh)|nothing_observed"
          })[1h:1m]) > 25
          and on (instance, job, code) capstan_cause
          unless on (instance, job, code) label_replace(ALERTS{alertname="CapstanNotIncluded"}, "code", "duties_not_included", "", "")
          unless on (instance, job, code) label_replace(ALERTS{alertname=~"CapstanPayload(Lost|Withheld)"}, "code", "payloads_not_included", "", "")
        keep_firing_for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} needs attention: {{ $labels.code }}"
          description: "`capstan status` has the details, and what to do."
          code: "{{ $labels.code }}"
          runbook_url: '{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/TROUBLESHOOTING.md#{{ $labels.code }}'
