# promtool test rules rules.test.yml
rule_files: [rules.yml]
tests:
  - name: a failover neither ends nor doubles an alert
    interval: 1m
    input_series:
      - {series: 'marathon_apps_active_gauge{instance="h1"}', values: 1x4 stale}
      - {series: 'marathon_apps_active_gauge{instance="h2"}', values: _x6 1x4 stale}
      - {series: 'mesoform_problem{instance="h1", kind="job", subject="report"}', values: 1x4 stale}
      - {series: 'mesoform_problem{instance="h2", kind="job", subject="report"}', values: _x6 1x4 stale}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[9m30s])
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="MesoformHasProblem", alertstate="firing", kind="job", subject="report"}', value: 10}
    alert_rule_test:
      - alertname: MesoformHasNoLeader
        eval_time: 14m
        exp_alerts: [{exp_annotations: {summary: No leading scheduler answers}}]
  - name: each limit gives one alert, and only when it is passed
    interval: 1m
    input_series:
      - {series: marathon_apps_active_gauge, values: 1x30}
      - {series: 'mesoform_app_failures_total{app="/web"}', values: 0x10 1+1x19}
      - {series: 'mesoform_host_disk_used_bytes{host="h1"}', values: 80x10 90x19}
      - {series: 'mesoform_host_disk_capacity_bytes{host="h1"}', values: 100x30}
      - {series: 'mesoform_host_memory_used_bytes{host="h1"}', values: 90x10 99x19}
      - {series: 'mesoform_host_memory_capacity_bytes{host="h1"}', values: 100x30}
      - {series: 'mesoform_volume_used_bytes{app="/db", path="data"}', values: 99x10 101x19}
      - {series: 'mesoform_volume_size_bytes{app="/db", path="data"}', values: 100x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 10m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="MesoformAppRestarts"}', value: 1}
          - {labels: '{alertname="MesoformDiskIsFilling"}', value: 1}
          - {labels: '{alertname="MesoformMemoryIsLow"}', value: 1}
          - {labels: '{alertname="MesoformVolumeIsTooSmall"}', value: 1}
