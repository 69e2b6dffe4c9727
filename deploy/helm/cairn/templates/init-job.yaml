{{- define "cairn.initPod" }}
    metadata:
      labels: {{- include "cairn.labels" . | nindent 8 }}
        {{- include "cairn.podLabels" . }}
    spec:
      serviceAccountName: {{ .Release.Name }}
      {{- include "cairn.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: init
          {{- include "cairn.script" (list . "init") | nindent 10 }}
          env:
            - {name: CAIRN_ADDRESS, value: {{ include "cairn.joinList" . | quote }}}
            - {name: CAIRN_TLS, value: /run/tls}
          volumeMounts:
            - {name: tls, mountPath: /run/tls, readOnly: true}
            - {name: admin, mountPath: /run/admin, readOnly: true}
      volumes:
        {{- include "cairn.tlsVolume" . | nindent 8 }}
        - name: admin
          secret:
            secretName: {{ .Values.adminSecret | default (printf "%s-admin" .Release.Name) }}
            defaultMode: 0440
{{- end }}

{{- if or .Release.IsInstall .Values.initAgain }}
{{- $pod := include "cairn.initPod" . }}
# It is not a post-install hook, because `helm install --wait` runs those only once the pods are ready.
# The pod of a job can't change, and tools such as Argo CD render revision 1 at every sync. So another pod gets another name.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name | trunc 42 | trimSuffix "." }}-init-{{ .Release.Revision }}-{{ sha256sum $pod | trunc 8 }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  backoffLimit: 20
  template: {{- $pod }}
{{- end }}
