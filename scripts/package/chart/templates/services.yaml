{{- $ports := include "ports" . | fromJson -}}
# Downloads.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{- include "labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- range $name, $value := . }}
    {{ $name | quote }}: {{ include "text" $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  externalTrafficPolicy: Local # keeps the clients' addresses, for countries and companies
  {{- end }}
  selector: {{- include "labels" . | nindent 4 }}
  ports:
    - {name: http, port: 80, targetPort: http}
    {{- with get $ports "gateway-tls-listen" }}
    - {name: https, port: 443, targetPort: {{ . }}}
    {{- end }}
---
# Lets nodes find each other, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "labels" . | nindent 4 }}
    part: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "labels" . | nindent 4 }}
  ports:
    - {name: gossip, port: {{ get $ports "gossip-listen" }}}
    - {name: cluster, port: {{ get $ports "cluster-listen" }}}
    - {name: events, port: {{ get $ports "nats-listen" }}}
    - {name: admin, port: {{ get $ports "admin-listen" }}}
{{- if .Values.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name # the alert rules select job="tallygate"
  selector:
    matchLabels: {{- include "labels" . | nindent 6 }}
      part: nodes
  endpoints: [{port: admin, path: /metrics}]
{{- end }}
