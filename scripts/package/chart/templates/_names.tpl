{{- define "labels" -}}
app.kubernetes.io/name: tallygate
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "image" -}}
{{- $env := dict }}
{{- range .Files.Lines "image.env" }}
{{- $pair := splitn "=" 2 (trim .) }}
{{- $_ := set $env $pair._0 $pair._1 }}
{{- end -}}
{{ .Values.image.repository | default $env.IMAGE_REPOSITORY }}:{{ include "text" .Values.image.tag | default $env.IMAGE_TAG }}
{{- end }}
