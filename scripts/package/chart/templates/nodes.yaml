{{- if and (gt (int .Values.replicas) 1) (not .Values.clusterKeySecret) }}
{{- fail "replicas above 1 need clusterKeySecret: start one node first, and store its key as NOTES.txt says" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-nodes
  podManagementPolicy: OrderedReady
  selector:
    matchLabels: {{- include "labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "labels" . | nindent 8 }}
    spec:
      terminationGracePeriodSeconds: 60
      enableServiceLinks: false # their variables would be read as settings
      securityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, runAsNonRoot: true}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "labels" . | nindent 14 }}
      containers:
        - name: tallygate
          image: {{ include "image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [run]
          env:
            - {name: TALLYGATE_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TALLYGATE_REGION, value: {{ .Values.region | quote }}}
            {{- if .Values.clusterKeySecret }}
            - {name: TALLYGATE_JOIN, value: "{{ .Release.Name }}-nodes"}
            - {name: TALLYGATE_CLUSTER_KEY_FILE, value: /key/cluster.key}
            {{- end }}
            {{- if .Values.serviceMonitor }}
            - {name: TALLYGATE_ADMIN_LISTEN, value: ":8090"}
            - {name: TALLYGATE_ADMIN_INSECURE, value: "true"}
            {{- end }}
            {{- range $name, $value := .Values.settings }}
            - {name: TALLYGATE_{{ $name | upper | replace "-" "_" }}, value: {{ $value | quote }}}
            {{- end }}
          {{- with .Values.settingsSecret }}
          envFrom: [{secretRef: {name: {{ . | quote }}}}]
          {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: admin, containerPort: 8090}
            - {name: gossip, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: cluster, containerPort: 7947}
            - {name: events, containerPort: 7948}
          # A large catalog takes a while to load.
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 5, failureThreshold: 120}
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.clusterKeySecret }}
            - {name: key, mountPath: /key, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- with .Values.clusterKeySecret }}
        - {name: key, secret: {secretName: {{ . | quote }}, defaultMode: 0400}}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "labels" . | nindent 6 }}
