{{- define "cairn.labels" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The pods of jobs are left out. */}}
{{- define "cairn.nodeLabels" -}}
{{ include "cairn.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* It follows the chart's own labels of a pod. Selectors rest on those, and a StatefulSet's can't change. */}}
{{- define "cairn.podLabels" -}}
{{- range $name, $value := .Values.podLabels }}
{{- if has $name (list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component") }}
{{- fail (printf "podLabels.%s can't be given: the chart sets it" $name) }}
{{- end }}
{{- printf "%s: %s" (quote $name) (quote $value) | nindent 8 }}
{{- end }}
{{- end }}

{{- define "cairn.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Only the first three pods are listed, so that growing beyond them restarts none. */}}
{{- define "cairn.joinList" -}}
{{- range $i := until (int (min 3 .Values.replicas)) -}}
{{ if $i }},{{ end }}{{ $.Release.Name }}-{{ $i }}.{{ include "cairn.domain" $ }}:7000
{{- end }}
{{- end }}

{{/* Service links are off because their variables, such as CAIRN_PORT, look like settings. */}}
{{- define "cairn.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
priorityClassName: {{ quote .Values.priorityClassName }}
{{- end }}

{{- define "cairn.container" -}}
{{- $repository := required "set image.repository to an image built from packaging/Containerfile" .Values.image.repository -}}
image: "{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* A container that runs files of scripts/. It takes a list: the root context, and their names. */}}
{{- define "cairn.script" -}}
{{- $root := first . -}}
{{ include "cairn.container" $root }}
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {cpu: 500m, memory: 512Mi}
command:
  - sh
  - -euc
  - |
    {{- range rest . }}
    {{- $root.Files.Get (printf "scripts/%s.sh" .) | trim | nindent 4 }}
    {{- end }}
{{- end }}

{{/* What the nodes must allow for the schedule of backups. */}}
{{- define "cairn.backupPlace" -}}
{{- if hasPrefix "s3://" .Values.backup.to -}}
{{ required "set backup.s3Endpoint for a place in S3" .Values.backup.s3Endpoint | trimSuffix "/" }}/{{ trimPrefix "s3://" .Values.backup.to }}
{{- else -}}
{{ .Values.backup.to }}
{{- end -}}
{{- end }}

{{- define "cairn.tlsVolume" -}}
- name: tls
  secret:
    secretName: {{ .Values.tlsSecret | default (printf "%s-tls" .Release.Name) }}
    defaultMode: 0440
{{- end }}

{{/* Only scripts mount this token. Cairn itself has no access to the API. */}}
{{- define "cairn.apiVolume" -}}
- name: api
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
{{- end }}
