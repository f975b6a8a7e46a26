# Alert rules for Prometheus, which scrapes /metrics of each node under the job name "kahuna".
groups:
  - name: kahuna
    rules:
      - alert: KahunaNodeDown
        expr: up{job="kahuna"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Start the node again. The others serve as long as they are a majority."
      - alert: KahunaNodeNotServing
        expr: kahuna_serving == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs and does not serve"
          description: "GET /readyz on that node gives the reason."
      - alert: KahunaDiskFull
        expr: kahuna_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          description: "Enlarge the disk, remove other files, or delete keys."
      - alert: KahunaDiskNearlyFull
        expr: kahuna_condition{condition="disk_nearly_full"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full"
          description: "Enlarge the disk, remove other files, or delete keys."
      - alert: KahunaDiskHung
        expr: kahuna_condition{condition="disk_hung"} == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} hangs"
          description: "Stop no other node. Repair the disk, or replace this node."
      - alert: KahunaOtherCluster
        expr: kahuna_condition{condition="other_cluster"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} conflicts with another cluster"
          description: "Run kahuna doctor with all addresses, and stop the nodes of the wrong cluster."
      - alert: KahunaWouldFoundAgain
        expr: kahuna_condition{condition="would_found_again"} == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} would found a second cluster if it lost its volume"
          description: "Restart it with the --cluster-id that kahuna doctor names."
      - alert: KahunaLoopLate
        expr: kahuna_condition{condition="loop_late"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "An event loop of {{ $labels.instance }} does not answer"
          description: "Look for swapping and busy processors, or restart the node."
      - alert: KahunaClockWrong
        expr: kahuna_condition{condition="clock_wrong"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the other members'"
          description: "Synchronize the clocks before another one goes wrong."
      - alert: KahunaClusterClockAhead
        expr: max by (job) (kahuna_condition{condition="cluster_clock_ahead"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The cluster's clock is ahead of its machines"
          description: "kahuna doctor says how far. kahuna restore --reset-clock takes it back."
      - alert: KahunaReplicasDiffer
        expr: kahuna_condition{condition="replicas_differ"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found replicas with different data"
          description: "kahuna scrub names the nodes. See docs/guides/repair.md."
      - alert: KahunaVersionsDiffer
        expr: count by (job) (count by (job, version) (kahuna_build_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "The nodes run {{ $value }} versions"
          description: "kahuna status names them. Finish the upgrade, or take it back."
      - alert: KahunaPartitionsLeaderless
        expr: kahuna_partitions_leaderless > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader of {{ $value }} partitions"
          description: "Their keys cannot be read or written. Look for nodes that are down: kahuna status."
      - alert: KahunaPartitionsDamaged
        expr: kahuna_partitions_damaged > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has lost data that is not repaired yet"
          description: "The node fetches it from others. If this lasts, they are down."
      - alert: KahunaPeerDisconnected
        expr: kahuna_peer_connected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not connected to {{ $labels.peer }}"
          description: "Check the network between the two nodes."
      - alert: KahunaPeerRelayed
        expr: kahuna_peer_relayed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reaches {{ $labels.peer }} only through a third node"
          description: "Requests are served, and take longer. Check the network between the two nodes."
      - alert: KahunaCertificateExpires
        expr: kahuna_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A certificate ({{ $labels.kind }}) of the {{ $labels.port }} port of {{ $labels.instance }} expires within 21 days"
          description: "Overwrite its files. Once it has expired, clients and nodes cannot connect."
      - alert: KahunaDiskSlow
        expr: histogram_quantile(0.99, rate(kahuna_journal_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} needs over 100 ms for one of 100 syncs"
          description: "Each write waits for a sync. Look for other programs that use the disk."
      - alert: KahunaRequestsFail
        expr: |
          sum by (instance) (rate(kahuna_request_duration_seconds_count{outcome=~"unavailable|unknown"}[5m]))
            > 0.01 * sum by (instance) (rate(kahuna_request_duration_seconds_count[5m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Over 1 % of the requests to {{ $labels.instance }} fail"
          description: "The label outcome shows whether they were done: unavailable (no) or unknown."
      - alert: KahunaLeadersChangeOften
        expr: increase(kahuna_elections_won_total[15m]) > 50
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has begun to lead {{ $value }} times in 15 minutes"
          description: "Nodes miss heartbeats. Check processors, disks and network."
      - alert: KahunaBackupTooOld
        expr: min by (job) (kahuna_backup_age_seconds) > 2 * max by (job) (kahuna_backup_interval_seconds) + 600
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The last good backup is {{ $value | humanizeDuration }} old"
          description: "kahuna backup schedule prints the error of the last attempt."
      - alert: KahunaBackupsNotPruned
        expr: max by (job) (kahuna_backup_prune_failing) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Expired backups could not be deleted"
          description: "kahuna backup schedule prints the reason."
      - alert: KahunaQuotaFull
        expr: max by (job) (kahuna_quotas_full) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} prefixes, databases or keyspaces refuse writes for their quotas"
          description: "kahuna quota list names them. Delete keys there, or raise the quota."
