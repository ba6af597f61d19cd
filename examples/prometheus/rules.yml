# The label `instance` changes with the leader, so each rule removes it.
groups:
  - name: mesoform
    rules:
      - alert: MesoformHasNoLeader
        expr: absent(marathon_apps_active_gauge)
        for: 2m
        annotations: {summary: No leading scheduler answers}
      # The range bridges a failover.
      - alert: MesoformHasProblem
        expr: max by (kind, subject) (max_over_time(mesoform_problem[3m]))
        annotations: {summary: "{{ $labels.kind }} {{ $labels.subject }}: see `mesoform alerts`"}
      - alert: MesoformAppRestarts
        expr: sum by (app) (increase(mesoform_app_failures_total[1h])) > 3
        annotations: {summary: "{{ $labels.app }} has failed several times in an hour"}
      - alert: MesoformDiskIsFilling
        expr: max by (host) (mesoform_host_disk_used_bytes / mesoform_host_disk_capacity_bytes) > 0.85
        for: 5m
        annotations: {summary: "The disk of {{ $labels.host }} is nearly full"}
      - alert: MesoformMemoryIsLow
        expr: max by (host) (mesoform_host_memory_used_bytes / mesoform_host_memory_capacity_bytes) > 0.95
        for: 5m
        annotations: {summary: "{{ $labels.host }} has little free memory"}
      - alert: MesoformVolumeIsTooSmall
        expr: max by (app, path) (mesoform_volume_used_bytes / mesoform_volume_size_bytes) > 1
        for: 5m
        annotations: {summary: "{{ $labels.path }} of {{ $labels.app }} exceeds its size"}
