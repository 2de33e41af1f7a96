# Alert rules for Prometheus. Add this file to rule_files. Each description says what to do.
# If you run several clusters, give their targets different labels "namespace" or "service", as Kubernetes does.
groups:
  - name: tallygate
    rules:
      - alert: TallygateAllNodesDown
        expr: max by (namespace, service) (up{job="tallygate"}) == 0 or absent(up{job="tallygate"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No node is responding
          description: All downloads probably fail. Check the machines and `journalctl -u tallygate`. If the nodes run, check that Prometheus scrapes them in a job named tallygate.
      - alert: TallygateNodeDown
        expr: up{job="tallygate"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: Its downloads fail unless clients find another node. Check the machine and `journalctl -u tallygate`.
      - alert: TallygateNoLeader
        expr: max by (namespace, service) (tallygate_cluster_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader
          description: Downloads continue, but the configuration can't be changed. Start the voters again. If most are permanently lost, see "When most voters are lost" in docs/reference/operations.md.
      - alert: TallygateCriticalProblem
        expr: max by (check) (tallygate_problems{severity="critical"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Some downloads fail or will within 14 days: {{ $labels.check }}"
          description: "`tallygate health` shows the cause and what to do."
      - alert: TallygateProblem
        expr: max by (check) (last_over_time(tallygate_problems{severity="warning"}[5m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Something needs attention: {{ $labels.check }}"
          description: "`tallygate health` shows the cause and what to do."
      # The kind "base" includes the nodes' own probes, which outnumber the downloads of a small project.
      # Failures must keep coming, quickly or slowly. That ignores single ones, and one client's retries.
      - alert: TallygateServerErrors
        expr: |
          sum by (instance) (rate(tallygate_routing_requests_total{kind!="base",code="5xx"}[10m]))
            > 0.01 * sum by (instance) (rate(tallygate_routing_requests_total{kind!="base"}[10m]))
          and on () (
            sum(increase(tallygate_routing_requests_total{kind!="base",code="5xx"}[10m])) > 3
              and sum(increase(tallygate_routing_requests_total{kind!="base",code="5xx"}[5m])) > 0
            or sum(increase(tallygate_routing_requests_total{kind!="base",code="5xx"}[30m])) > 1.5
              and sum(increase(tallygate_routing_requests_total{kind!="base",code="5xx"}[30m] offset 30m)) > 1.5
          )
        for: 6m
        labels: {severity: critical}
        annotations:
          summary: "More than 1 % of requests fail on {{ $labels.instance }}"
          description: Usually an origin or registry is down. `tallygate health` shows which one.
      - alert: TallygateEventsLost
        expr: increase(tallygate_recorder_dropped_events_total[10m]) + increase(tallygate_routing_lost_events_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is losing events"
          description: Downloads continue but are not counted. Check for a full or failed disk, or a spool at its limit (--spool-max-bytes).
      - alert: TallygateEventsWait
        expr: tallygate_spool_oldest_unshipped_seconds > 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Events of {{ $labels.instance }} are not being stored"
          description: They are waiting on its disk. Check that an analytics node is running and can reach port 7948 of this node.
      - alert: TallygateCatalogBehind
        expr: tallygate_cluster_catalog_behind_versions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} serves an outdated configuration"
          description: It can't fetch newer versions. Check that nodes can reach each other on port 7947.
      - alert: TallygateDiverged
        expr: tallygate_cluster_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "The raft state of {{ $labels.instance }} differs from the configuration it served"
          description: Save a copy of its data directory for a bug report, remove the node with `tallygate remove`, and let it join again with an empty data directory.
      - alert: TallygateDutyHangs
        expr: tallygate_cluster_duties_stuck == 1
        labels: {severity: warning}
        annotations:
          summary: "A task of the leader hangs on {{ $labels.instance }}"
          description: Restart the node. Until then, this work isn't done while the node is the leader. `tallygate status` names the task.
      - alert: TallygateCertificateFails
        expr: max(tallygate_certificates_failing_names) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} certificates can't be issued or renewed, or must be replaced soon"
          description: "`tallygate certificate list` shows the reason."
      - alert: TallygateCertificateExpires
        expr: (tallygate_certificates_expiry_timestamp_seconds > 0) - time() < 86400
        labels: {severity: critical}
        annotations:
          summary: "A certificate that {{ $labels.instance }} serves expires within a day"
          description: Replace it with `tallygate certificate set`, or in the file of --gateway-tls-cert. `tallygate certificate list` shows which one.
      - alert: TallygateConnectionsRefused
        expr: rate(tallygate_gateway_refused_connections_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has reached its connection limit"
          description: Add a node, or increase --max-connections and the open file limit.
      - alert: TallygateDutyFails
        expr: increase(tallygate_consensus_duty_restarts_total[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "The leader duty {{ $labels.duty }} keeps failing on {{ $labels.instance }}"
          description: See "leader duty failed" in its log. Restarting the node makes another voter the leader.
      - alert: TallygateExportFails
        expr: increase(tallygate_schedule_failures_total[1h]) > 2
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Scheduled exports fail on {{ $labels.instance }}"
          description: See "scheduled export failed" in its log. Missed days are exported later, up to --export-days.
