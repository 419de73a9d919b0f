# Nobody is notified until these receivers have a destination.
route:
  receiver: ticket
  group_by: [alertname, instance]
  repeat_interval: 24h
  routes:
    - matchers: ['severity="page"']
      receiver: page
      repeat_interval: 1h
receivers:
  - name: page
    # webhook_configs:
    #   - url: https://alerts.example.org/capstan
  - name: ticket
