{{- $hasSite := or .Values.zoneLabel .Values.regionLabel -}}
{{- $backup := .Values.backup | default dict -}}
{{- $domain := (.Values.external | default dict).domain -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  # No pod is ready without a majority, so they start together. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "cairn.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "cairn.nodeLabels" . | nindent 8 }}
        {{- include "cairn.podLabels" . }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      serviceAccountName: {{ .Release.Name }}
      {{- include "cairn.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- if .Values.onePodPerNode }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "cairn.nodeLabels" . | nindent 18 }}
      {{- end }}
      {{- if .Values.zoneLabel }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.zoneLabel }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "cairn.nodeLabels" . | nindent 14 }}
      {{- end }}
      {{- if $hasSite }}
      initContainers:
        - name: site
          {{- include "cairn.script" (list . "api" "site") | nindent 10 }}
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: ZONE_LABEL, value: {{ quote .Values.zoneLabel }}}
            - {name: REGION_LABEL, value: {{ quote .Values.regionLabel }}}
          volumeMounts:
            - {name: api, mountPath: /run/api, readOnly: true}
            - {name: site, mountPath: /run/site}
      {{- end }}
      containers:
        - name: cairn
          {{- include "cairn.container" . | nindent 10 }}
          args:
            - serve
            - --listen=0.0.0.0:7000
            - --advertise=$(CAIRN_ADDRESS)
            {{- if $domain }}
            {{- if hasKey .Values.settings "client-networks" }}
            {{- fail "settings.client-networks can't be given with external.domain, which sets it" }}
            {{- end }}
            - --client-networks=external=$(POD_NAME).{{ $domain }}:7000@7100
            {{- end }}
            {{- if gt (int .Values.replicas) 1 }}
            - --join={{ include "cairn.joinList" . }}
            {{- end }}
            {{- if $hasSite }}
            - --config=/run/site/cairn.conf
            {{- end }}
            {{- if and $backup.to (not (hasKey .Values.settings "backup-places")) }}
            - {{ printf "--backup-places=%s" (include "cairn.backupPlace" .) | quote }}
            {{- end }}
            {{- range $name, $value := .Values.settings }}
            {{- if has $name (list "listen" "advertise" "join" "config" "data" "tls") }}
            {{- fail (printf "settings.%s can't be given: the chart sets it" $name) }}
            {{- end }}
            {{- if kindIs "bool" $value }}{{ $value = ternary "yes" "no" $value }}{{ end }}
            {{- if kindIs "float64" $value }}{{ $value = int64 $value }}{{ end }}
            - {{ printf "--%s=%v" $name $value | quote }}
            {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: CAIRN_ADDRESS, value: "$(POD_NAME).{{ include "cairn.domain" . }}:7000"}
            - {name: CAIRN_TLS, value: /run/tls}
            {{- /* `helm upgrade --reuse-values` gives an older release no default for this value. */}}
            {{- if ne (toString .Values.holdUpgrade) "false" }}
            # It is no flag, because an older image must be able to ignore it.
            - {name: CAIRN_HOLD_UPGRADE, value: "yes"}
            {{- end }}
            # The volume's own directory belongs to root, so the node could not close it to other accounts.
            - {name: CAIRN_DATA, value: /var/lib/cairn/data}
          {{- if $backup.s3Secret }}
          envFrom:
            - secretRef: {name: {{ quote $backup.s3Secret }}}
          {{- end }}
          ports:
            - {name: cairn, containerPort: 7000}
            {{- if $domain }}
            - {name: external, containerPort: 7100}
            {{- end }}
          # This holds up an update or an eviction until the replicas here have caught up. A restart would not speed that up.
          startupProbe:
            exec:
              command: [cairn, node, ready, "--address=localhost:7000"]
            periodSeconds: 3
            timeoutSeconds: 20
            failureThreshold: 1000000
          readinessProbe:
            httpGet: {scheme: HTTPS, port: cairn, path: "/health?leaving=fail"}
            periodSeconds: 3
            timeoutSeconds: 3
          # Any answer counts, as a restart mends neither a lost majority nor a full disk. Like httpGet, it checks no certificate.
          livenessProbe:
            exec:
              command: [curl, --silent, --insecure, --noproxy, "*", "https://localhost:7000/health"]
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          lifecycle:
            # Meanwhile the service stops sending new connections here.
            preStop:
              exec:
                command: [sleep, "5"]
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/cairn}
            - {name: tmp, mountPath: /tmp}
            - {name: tls, mountPath: /run/tls, readOnly: true}
            {{- if $hasSite }}
            - {name: site, mountPath: /run/site, readOnly: true}
            {{- end }}
            {{- if $backup.keySecret }}
            - {name: backup-key, mountPath: /run/backup, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "cairn.tlsVolume" . | nindent 8 }}
        {{- if $hasSite }}
        - {name: site, emptyDir: {}}
        {{- include "cairn.apiVolume" . | nindent 8 }}
        {{- end }}
        {{- if $backup.keySecret }}
        - name: backup-key
          secret:
            secretName: {{ quote $backup.keySecret }}
            defaultMode: 0440
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
