{{- define "barnabas.controllerEnv" -}}
{{ include "barnabas.identityEnv" . }}
- name: BARNABAS_CONTROLLER_LISTENERS
  value: CONTROLLER://[::]:7800
- name: BARNABAS_CONTROLLER_ADVERTISED_LISTENERS
  value: CONTROLLER://$(POD_NAME).{{ .name }}.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}:7800
- name: BARNABAS_BARNABAS_MACHINE
  valueFrom:
    fieldRef:
      fieldPath: spec.nodeName
{{- end -}}
{{- if eq .Values.mode "cluster" }}
{{- $name := printf "%s-controller" (include "barnabas.name" .) }}
{{- $place := dict "root" . "role" "controller" "name" $name }}
{{- $selector := include "barnabas.selector" $place }}
{{- $zone := dict }}
{{- if .Values.broker.rackFromNodeLabel }}
{{- /* Health checks need the controllers' zones. The brokers' account may read the label. A controller starts without it too. */}}
{{- $zone = dict
  "serviceAccount" (printf "%s-broker" (include "barnabas.name" .))
  "initContainers" (include "barnabas.rackContainer" . | replace "\n  env:\n" "\n  env:\n    - { name: OPTIONAL, value: \"true\" }\n")
  "volumes" (include "barnabas.rackVolumes" .)
  "volumeMounts" "- { name: rack, mountPath: /run/barnabas, readOnly: true }"
  "command" (toYaml (list "sh" "-ec" "if [ -s /run/barnabas/rack ]; then export BARNABAS_BROKER_RACK=\"$(cat /run/barnabas/rack)\"; fi; exec barnabas-controller \"$@\"" "barnabas-controller")) }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- $selector | nindent 4 }}
spec:
  {{- with $.Values.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  # Headless: each controller has an address of its own, also while it is not ready, or a quorum
  # could never form.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - name: grpc
      port: 7800
      targetPort: grpc
      appProtocol: {{ include "barnabas.appProtocol" (dict "root" $ "role" "controller" "listener" "CONTROLLER") }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- $selector | nindent 4 }}
  {{- with include "barnabas.annotations" .Values.controller | trim }}
  {{- . | nindent 2 }}
  {{- end }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.controller.replicas }}
  # All at once: one alone cannot elect itself and would never be ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    {{- include "barnabas.pod" (merge (dict
      "values" .Values.controller
      "config" (include "barnabas.ownConfig" $place)
      "port" 7800 "httpPort" 7880 "keepsData" true
      "env" (include "barnabas.controllerEnv" $place)) $zone $place) | trim | nindent 4 }}
  {{- include "barnabas.dataClaim" (dict "root" . "values" .Values.controller) | nindent 2 }}
---
{{ include "barnabas.disruptionBudget" $place }}
{{- end }}
