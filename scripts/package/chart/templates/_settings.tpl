{{- /*
text returns a value as the node reads it. Helm would print a list as [a b], and 5000000000 as 5e+09.
*/}}
{{- define "text" -}}
{{- if kindIs "slice" . }}
  {{- $items := list }}
  {{- range . }}
    {{- $items = append $items (include "text" .) }}
  {{- end }}
  {{- compact $items | join "," }}
{{- else if kindIs "map" . }}
  {{- fail (printf "%s must be a single value or a list, not a mapping; write pairs as [KEY=VALUE]" (toJson .)) }}
{{- else if kindIs "float64" . }}
  {{- toJson . }}
{{- else if not (kindIs "invalid" .) }}
  {{- . }}
{{- end }}
{{- end }}

{{- /*
settings returns the settings in the values as a JSON object of strings, by the names of their flags.
YAML reads a bare off as false, so false becomes off again for the flags that take it.
*/}}
{{- define "settings" -}}
{{- $settings := dict }}
{{- range $key, $value := .Values.settings }}
  {{- $name := $key | lower | replace "_" "-" }}
  {{- $text := include "text" $value }}
  {{- $takesOff := or (hasSuffix "-listen" $name) (eq $name "acme-directory") }}
  {{- if and $takesOff (eq $text "false") }}
    {{- $text = "off" }}
  {{- end }}
  {{- if not (kindIs "invalid" $value) }}
    {{- $_ := set $settings $name $text }}
  {{- end }}
{{- end }}
{{- toJson $settings }}
{{- end }}

{{- /*
ports returns the node's ports as a JSON object, by the names of their flags. A listener whose port the chart
can't know, as in :$PORT or :0, gets its usual one. gateway-tls-listen is missing unless it has an address.
*/}}
{{- define "ports" -}}
{{- $settings := include "settings" . | fromJson }}
{{- $ports := dict "gateway-listen" 8080 "admin-listen" 8090 "gossip-listen" 7946 "cluster-listen" 7947 "nats-listen" 7948 }}
{{- if not (has (get $settings "gateway-tls-listen") (list "" "off" "auto")) }}
  {{- $_ := set $ports "gateway-tls-listen" 443 }}
{{- end }}
{{- range $name, $usual := $ports }}
  {{- $address := get $settings $name }}
  {{- if regexMatch ":[1-9][0-9]*$" $address }}
    {{- $_ := set $ports $name (splitList ":" $address | last | atoi) }}
  {{- else if and $address (not (regexMatch "[$]|:0$" $address)) }}
    {{- fail (printf "settings.%s is %q, but must be an address with a port, such as \":8443\"" $name $address) }}
  {{- end }}
{{- end }}
{{- toJson $ports }}
{{- end }}
