{{- /*
installedPolicy returns the podManagementPolicy of the release's stateful set. It is empty if there is none, or if
Helm renders without a cluster.
*/}}
{{- define "installedPolicy" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
  {{- .spec.podManagementPolicy | default "OrderedReady" }}
{{- end }}
{{- end }}

{{- /* checkPolicy refuses a podManagementPolicy that Kubernetes would refuse, before Helm changes other objects. */}}
{{- define "checkPolicy" -}}
{{- with $wanted := .Values.podManagementPolicy }}
  {{- if not (has $wanted (list "Parallel" "OrderedReady")) }}
    {{- fail (printf "podManagementPolicy is %v, but must be Parallel, OrderedReady or empty" $wanted) }}
  {{- end }}
  {{- $installed := include "installedPolicy" $ }}
  {{- if and $installed (ne $installed $wanted) }}
    {{- fail (printf "podManagementPolicy can't change from %s to %s in place; run `%s`, which keeps pods and volumes, and upgrade again" $installed $wanted (include "deleteSet" $)) }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "deleteSet" -}}
kubectl -n {{ .Release.Namespace }} delete statefulset {{ .Release.Name }} --cascade=orphan
{{- end }}
