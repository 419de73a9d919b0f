# Nobody is notified until these receivers have a destination.
route:
  receiver: ticket
  group_by: [alertname, instance]
  repeat_interval: 24h
  routes:
    - matchers: ['severity="page"']
      receiver: page
      repeat_interval: 1h
# The rules page once for a cause. This holds back the tickets that an outage brings with it, until it is over.
inhibit_rules:
  - source_matchers: ['stops="duties"']
    target_matchers: ['alertname=~"Capstan(Starved|SharesNotReady|FundsUnread|OperatorMissing|CommitteeNeedsEveryone|SubnetSilent|SubnetWithoutMesh|PreferencesFail|RegistrationsFail)"']
    equal: [instance, job]
receivers:
  - name: page
    # webhook_configs:
    #   - url: https://alerts.example.org/capstan
  - name: ticket
