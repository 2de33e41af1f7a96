{{- if and (gt (int .Values.replicas) 1) (not .Values.clusterKeySecret) }}
{{- fail "replicas above 1 need clusterKeySecret: start one node first, and store its key as NOTES.txt says" }}
{{- end }}
{{- include "checkPolicy" . }}
{{- $settings := include "settings" . | fromJson }}
{{- $ports := include "ports" . | fromJson }}
{{- $secrets := include "text" .Values.mountedSecrets | splitList "," | compact | uniq }}

{{- /* The chart's own settings. Those in the values replace them, because a variable must not be listed twice. */}}
{{- $own := list (list "region" (include "text" .Values.region)) }}
{{- if .Values.clusterKeySecret }}
  {{- $seed := printf "%s-nodes:%v" .Release.Name (get $ports "gossip-listen") | trimSuffix ":7946" }}
  {{- $own = concat $own (list (list "join" $seed) (list "cluster-key-file" "/key/cluster.key")) }}
{{- end }}
{{- if .Values.serviceMonitor }}
  {{- $own = concat $own (list (list "admin-listen" ":8090") (list "admin-insecure" "true")) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-nodes
  # With OrderedReady, a first pod that lost its volume and the other pods would wait for each other. Parallel pods can't
  # create two clusters: several replicas need the key, and a node that has the key only joins.
  podManagementPolicy: {{ .Values.podManagementPolicy | default (include "installedPolicy" .) | default "Parallel" }}
  selector:
    matchLabels: {{- include "labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "labels" . | nindent 8 }}
    spec:
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ include "text" . | quote }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- range . }}
        {{- if kindIs "map" . }}
        - {name: {{ include "text" .name | quote }}}
        {{- else }}
        - {name: {{ include "text" . | quote }}}
        {{- end }}
        {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- range $label, $value := . }}
        {{ $label | quote }}: {{ include "text" $value | quote }}
        {{- end }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      terminationGracePeriodSeconds: 60
      enableServiceLinks: false # their variables would be read as settings
      securityContext:
        runAsUser: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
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
            {{- if not (hasKey $settings "name") }}
            - {name: TALLYGATE_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- end }}
            {{- range $own }}
            {{- if not (hasKey $settings (first .)) }}
            - {name: TALLYGATE_{{ first . | upper | replace "-" "_" }}, value: {{ last . | quote }}}
            {{- end }}
            {{- end }}
            {{- range $name, $value := $settings }}
            - {name: TALLYGATE_{{ $name | upper | replace "-" "_" }}, value: {{ $value | quote }}}
            {{- end }}
          {{- with .Values.settingsSecret }}
          envFrom: [{secretRef: {name: {{ include "text" . | quote }}}}]
          {{- end }}
          ports:
            - {name: http, containerPort: {{ get $ports "gateway-listen" }}}
            - {name: admin, containerPort: {{ get $ports "admin-listen" }}}
            - {name: gossip, containerPort: {{ get $ports "gossip-listen" }}}
            - {name: gossip-udp, containerPort: {{ get $ports "gossip-listen" }}, protocol: UDP}
            - {name: cluster, containerPort: {{ get $ports "cluster-listen" }}}
            - {name: events, containerPort: {{ get $ports "nats-listen" }}}
          # A large catalog takes a while to load.
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 5, failureThreshold: 120}
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5}
          {{- if semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
          # The node keeps serving until load balancers have learned that it stops.
          lifecycle: {preStop: {sleep: {seconds: 15}}}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.clusterKeySecret }}
            - {name: key, mountPath: /key, readOnly: true}
            {{- end }}
            {{- range $i, $name := $secrets }}
            - {name: secret-{{ $i }}, mountPath: {{ print "/secrets/" $name | quote }}, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- with .Values.clusterKeySecret }}
        - {name: key, secret: {secretName: {{ include "text" . | quote }}, defaultMode: 0400}}
        {{- end }}
        {{- /* Volumes are numbered, because a secret's name may have dots, and a volume's may not. */}}
        {{- range $i, $name := $secrets }}
        - {name: secret-{{ $i }}, secret: {secretName: {{ $name | quote }}, defaultMode: 0440}}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ include "text" . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ include "text" .Values.storage.size | quote }}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "labels" . | nindent 6 }}
