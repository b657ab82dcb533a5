{{- define "barnabas.name" -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{/* Goes beside the selector's labels, but not into pods: they would restart with each version of the chart. */}}
{{- define "barnabas.labels" -}}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- /* Flux appends "+" and a revision to the version, which a label cannot contain. */}}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." }}
{{- end -}}

{{/*
The chart's labels or annotations, overridden by the user's. Flux rejects a key that appears twice.
Call with a list of the chart's, as YAML, and the user's.
*/}}
{{- define "barnabas.overridden" -}}
{{- toYaml (mergeOverwrite (fromYaml (first .)) (deepCopy (default dict (last .)))) -}}
{{- end -}}

{{/* Call with a dict: root, role, values, and the chart's own annotations as a dict. */}}
{{- define "barnabas.podMetadata" -}}
{{- /* A mesh's proxy must start before the node, outlive its handover, and end with a job, as only a native sidecar does. */ -}}
{{- $mesh := dict
  "sidecar.istio.io/nativeSidecar" "true"
  "config.alpha.linkerd.io/proxy-enable-native-sidecar" "true"
  "config.beta.linkerd.io/proxy-enable-native-sidecar" "true" -}}
{{- if semverCompare "<1.29.0-0" .root.Capabilities.KubeVersion.Version }}{{ $mesh = dict }}{{ end -}}
metadata:
  labels:
    {{- include "barnabas.overridden" (list (include "barnabas.selector" .) .values.podLabels) | nindent 4 }}
  annotations:
    {{- include "barnabas.overridden" (list (toYaml (merge $mesh (default dict .annotations))) .values.podAnnotations) | nindent 4 }}
{{- end -}}

{{/*
The heap's limit and the memory budget are set at startup, so a new memory limit needs a restart. Before Kubernetes 1.33,
the API server drops this field, and Argo CD would report a difference. Call with the chart.
*/}}
{{- define "barnabas.resizePolicy" -}}
{{- if semverCompare ">=1.33.0-0" .Capabilities.KubeVersion.Version -}}
resizePolicy:
  - { resourceName: cpu, restartPolicy: NotRequired }
  - { resourceName: memory, restartPolicy: RestartContainer }
{{- end -}}
{{- end -}}

{{/*
The appProtocol of a listener's port. A mesh parses a "grpc" port as plaintext HTTP/2. Call with a dict: root, role, listener,
and kafka: true for the Kafka port that shares the listener's security protocol.
*/}}
{{- define "barnabas.appProtocol" -}}
{{- $config := default dict .root.Values.config -}}
{{- if ne .role "all-in-one" }}{{ $config = fromYaml (include "barnabas.ownConfig" .) }}{{ end -}}
{{- $usesTls := regexMatch (printf "\\b%s *: *(SASL_)?SSL\\b" .listener) (get $config "listener.security.protocol.map" | toString | upper) -}}
{{- if .kafka }}{{ ternary "tls" "tcp" $usesTls }}{{ else }}{{ ternary "https" "grpc" $usesTls }}{{ end -}}
{{- end -}}

{{/* Labels that never change over a release's life. Call with (dict "root" $ "role" "broker"). */}}
{{- define "barnabas.selector" -}}
app.kubernetes.io/name: barnabas
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .role }}
{{- end -}}

{{/* A digest names one image for ever, whatever its tag says. */}}
{{- define "barnabas.image" -}}
{{ .Values.image.repository }}{{ if .Values.image.digest }}@{{ .Values.image.digest }}{{ else }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ end }}
{{- end -}}

{{/* host:port of a controller. Call with (dict "root" $ "ordinal" 0). */}}
{{- define "barnabas.controllerAddress" -}}
{{- $name := include "barnabas.name" .root -}}
{{- printf "%s-controller-%d.%s-controller.%s.svc.%s:7800" $name (int .ordinal) $name .root.Release.Namespace .root.Values.clusterDomain -}}
{{- end -}}

{{/* The addresses of all controllers, by which nodes find the quorum. */}}
{{- define "barnabas.controllers" -}}
{{- $addresses := list -}}
{{- range $i := until (int .Values.controller.replicas) -}}
{{- $addresses = append $addresses (include "barnabas.controllerAddress" (dict "root" $ "ordinal" $i)) -}}
{{- end -}}
{{- join "," $addresses -}}
{{- end -}}

{{/*
id@host:port of the first voters of a new cluster; ids are the pods' ordinals. Empty once it runs: a broker that is
ready has been taken in by its controllers. Controllers that have all lost their disks then wait for a recovery.
*/}}
{{- define "barnabas.founders" -}}
{{- if gt (int .Values.controller.founders) (int .Values.controller.replicas) -}}
{{- fail "controller.founders must not exceed controller.replicas, because all initial voters must be running" -}}
{{- end -}}
{{- $brokers := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-broker" (include "barnabas.name" .)) | default dict -}}
{{- if not (dig "status" "readyReplicas" 0 $brokers) -}}
{{- $voters := list -}}
{{- range $i := until (int .Values.controller.founders) -}}
{{- $voters = append $voters (printf "%d@%s" $i (include "barnabas.controllerAddress" (dict "root" $ "ordinal" $i))) -}}
{{- end -}}
{{- join "," $voters -}}
{{- end -}}
{{- end -}}

{{/* One id for all controllers: given, or made from what names the release, so that it never changes. */}}
{{- define "barnabas.clusterId" -}}
{{- .Values.clusterId | default (printf "%s/%s" .Release.Namespace .Release.Name | sha256sum | trunc 22) -}}
{{- end -}}

{{/* What all containers have in common: the process runs without root rights and writes to its volume only. */}}
{{- define "barnabas.containerSecurity" -}}
{{- toYaml .Values.containerSecurityContext -}}
{{- end -}}

{{/* OpenShift gives each namespace users and groups of its own, and refuses pods that choose others: the chart's are left out there. */}}
{{- define "barnabas.podSecurity" -}}
{{- $context := deepCopy .Values.podSecurityContext -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
{{- range $key := list "runAsUser" "runAsGroup" "fsGroup" -}}
{{- if eq (int (index $context $key)) 1000 }}{{ $_ := unset $context $key }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toYaml $context -}}
{{- end -}}

{{/*
What values add to a pod in the end. Maps are merged, and anything else is replaced. Call with a dict:
  root, values   values are the role's
  pod            its template, as YAML
*/}}
{{- define "barnabas.extended" -}}
{{- $all := .root.Values -}}
{{- if or $all.podSpec $all.containerSpec .values.podSpec .values.containerSpec -}}
{{- $pod := fromYaml .pod -}}
{{- $_ := mergeOverwrite $pod.spec (deepCopy (default dict $all.podSpec)) (deepCopy (default dict .values.podSpec)) -}}
{{- $_ := mergeOverwrite (first $pod.spec.containers) (deepCopy (default dict $all.containerSpec)) (deepCopy (default dict .values.containerSpec)) -}}
{{- toYaml $pod -}}
{{- else -}}
{{- .pod -}}
{{- end -}}
{{- end -}}

{{/* Annotations of a Deployment or StatefulSet. Call with the role's values. */}}
{{- define "barnabas.annotations" -}}
{{- with .annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/*
An annotation by which pods restart once a Secret has changed that they read as they start: its version, which tells nothing
of what is in it. Certificates are not among them: those are taken up live. Call with (dict "root" $ "secrets" (list "a")).
*/}}
{{- define "barnabas.secretVersions" -}}
{{- $versions := list -}}
{{- range $name := .secrets -}}
{{- with lookup "v1" "Secret" $.root.Release.Namespace $name }}{{ $versions = append $versions .metadata.resourceVersion }}{{ end -}}
{{- end -}}
{{- with $versions -}}
barnabas.internal/secrets: {{ join "." . | quote }}
{{- end -}}
{{- end -}}

{{/* Whose Secret holds the certificates. */}}
{{- define "barnabas.tlsSecret" -}}
{{- if .Values.tls.secretName -}}{{ .Values.tls.secretName }}
{{- else if .Values.tls.certManager.enabled -}}{{ include "barnabas.name" . }}-tls
{{- else -}}{{ fail "tls.enabled requires tls.secretName or tls.certManager.enabled" }}
{{- end -}}
{{- end -}}

{{/* The Secret of the authority that signs certificates of users; empty: none log in. Values of an earlier release do not say. */}}
{{- define "barnabas.clientsCa" -}}
{{- $certificates := .Values.auth.certificates | default dict -}}
{{- if $certificates.enabled -}}
{{- if not .Values.auth.enabled -}}{{ fail "auth.certificates requires auth.enabled, whose first user is the administrator" }}{{- end -}}
{{- if eq .Values.tls.clientAuth "required" -}}{{ fail "auth.certificates requires tls.clientAuth to be none or requested, because other users authenticate with a password" }}{{- end -}}
{{- if and (not $certificates.caSecret) (not .Values.operator.enabled) -}}{{ fail "auth.certificates requires either operator.enabled, so that the operator issues the certificates, or auth.certificates.caSecret" }}{{- end -}}
{{- $certificates.caSecret | default (printf "%s-clients-ca" (include "barnabas.name" .)) -}}
{{- end -}}
{{- end -}}

{{- define "barnabas.serviceAccount" -}}
{{- .Values.serviceAccount.name | default (include "barnabas.createsServiceAccount" . | empty | ternary "default" (include "barnabas.name" .)) -}}
{{- end -}}

{{/* Annotations, such as an IAM role, need an account of the release to carry them. Empty means no. */}}
{{- define "barnabas.createsServiceAccount" -}}
{{- with .Values.serviceAccount }}{{ if or .create (and .annotations (not .name)) }}yes{{ end }}{{ end -}}
{{- end -}}

{{/* The configuration that the chart gives a role, under that of values.yaml. Call with (dict "root" $ "role" "broker"). */}}
{{- define "barnabas.ownConfig" -}}
{{- $values := .root.Values -}}
{{- $own := dict -}}
{{- if has .role (list "controller" "broker") -}}
{{- $_ := set $own "default.replication.factor" (min 3 (int $values.broker.replicas)) -}}
{{- /* Kubernetes needs a moment to publish a new pod's address, and peers to look it up. */ -}}
{{- with int (ternary $values.dnsCacheSeconds 30 (hasKey $values "dnsCacheSeconds")) -}}
{{- $_ := set $own "barnabas.dns.cache.ms" (mul 1000 (add . 3)) -}}
{{- end -}}
{{- if eq .role "broker" -}}
{{- $_ := set $own "barnabas.ready.timeout.ms" "2000000000" -}}
{{- $_ := set $own "barnabas.shutdown.wait.ms" 50000 -}}
{{- if include "barnabas.readsFromZone" .root -}}
{{- $_ := set $own "replica.selector.class" "RackAwareReplicaSelector" -}}
{{- end -}}
{{- end -}}
{{- if ge (int $values.broker.replicas) 3 -}}
{{- $_ := set $own "min.insync.replicas" 2 -}}
{{- end -}}
{{- end -}}
{{- if $values.tls.enabled -}}
{{- $clients := ternary "SASL_SSL" "SSL" $values.auth.enabled -}}
{{- $_ := set $own "listener.security.protocol.map" (printf "CLIENT:%s,EXTERNAL:%s,INTERNAL:SSL,CONTROLLER:SSL" $clients $clients) -}}
{{- $_ := set $own "inter.broker.listener.name" "INTERNAL" -}}
{{- $_ := set $own "ssl.keystore.location" "/etc/barnabas-tls" -}}
{{- $_ := set $own "ssl.truststore.location" "/etc/barnabas-tls/ca.crt" -}}
{{- $_ := set $own "ssl.client.auth" $values.tls.clientAuth -}}
{{- $_ := set $own "listener.name.internal.ssl.client.auth" "required" -}}
{{- $_ := set $own "listener.name.controller.ssl.client.auth" "required" -}}
{{- end -}}
{{- if $values.auth.enabled -}}
{{- if not $values.tls.enabled -}}{{ fail "auth.enabled requires tls.enabled, so that passwords are not sent in plain text" }}{{- end -}}
{{- $_ := set $own "sasl.enabled.mechanisms" $values.auth.mechanisms -}}
{{- if $values.auth.authorizer -}}
{{- $_ := set $own "authorizer.class.name" "StandardAuthorizer" -}}
{{- $_ := set $own "super.users" $values.auth.superUsers -}}
{{- end -}}
{{- end -}}
{{- if and (ne .role "controller") (dig "serviceAccounts" "enabled" false $values.auth) -}}
{{- if not $values.auth.enabled -}}{{ fail "auth.serviceAccounts.enabled requires auth.enabled" }}{{- end -}}
{{- $_ := set $own "sasl.enabled.mechanisms" (append (splitList "," (nospace $values.auth.mechanisms)) "OAUTHBEARER" | uniq | join ",") -}}
{{- $_ := set $own "barnabas.sasl.kubernetes.audience" (required "auth.serviceAccounts.enabled requires auth.serviceAccounts.audience, such as barnabas" $values.auth.serviceAccounts.audience) -}}
{{- $_ := set $own "barnabas.sasl.kubernetes.credentials.location" "/etc/barnabas-kubernetes" -}}
{{- end -}}
{{- if and (ne .role "controller") (dig "metrics" "requireCredentials" false $values.auth) -}}
{{- if not $values.auth.enabled -}}{{ fail "auth.metrics.requireCredentials requires auth.enabled" }}{{- end -}}
{{- $_ := set $own "http.metrics.require.credentials" true -}}
{{- end -}}
{{- if and (ne .role "controller") (include "barnabas.clientsCa" .root) -}}
{{- range $listener := list "client" "external" -}}
{{- $_ := set $own (printf "listener.name.%s.ssl.client.auth" $listener) "requested" -}}
{{- $_ := set $own (printf "listener.name.%s.ssl.truststore.location" $listener) "/etc/barnabas-clients/ca.crt" -}}
{{- $_ := set $own (printf "listener.name.%s.barnabas.ssl.login.enable" $listener) true -}}
{{- end -}}
{{- end -}}
{{- if and (eq .role "gateway") $values.gateway.keda.caSecret -}}
{{- if not $values.tls.enabled -}}{{ fail "gateway.keda.caSecret requires tls.enabled, because KEDA authenticates with a TLS client certificate" }}{{- end -}}
{{- $_ := set $own "listener.security.protocol.map" (printf "%s,KEDA:SSL" (index $own "listener.security.protocol.map")) -}}
{{- $_ := set $own "listener.name.keda.ssl.client.auth" "required" -}}
{{- $_ := set $own "listener.name.keda.ssl.truststore.location" "/etc/barnabas-keda/ca.crt" -}}
{{- end -}}
{{- if and (eq .role "gateway") (dig "sso" "enabled" false $values.gateway) -}}
{{- $sso := $values.gateway.sso -}}
{{- $_ := set $own "console.oidc.issuer.url" (required "gateway.sso.enabled requires gateway.sso.issuerUrl" $sso.issuerUrl) -}}
{{- $_ := set $own "console.oidc.client.id" (required "gateway.sso.enabled requires gateway.sso.clientId" $sso.clientId) -}}
{{- $_ := set $own "console.oidc.redirect.url" (required "gateway.sso.enabled requires gateway.sso.redirectUrl" $sso.redirectUrl) -}}
{{- $_ := set $own "console.oidc.scopes" $sso.scopes -}}
{{- $_ := set $own "console.oidc.sub.claim.name" $sso.userClaim -}}
{{- $_ := set $own "console.oidc.groups.claim.name" $sso.groupsClaim -}}
{{- end -}}
{{- if and (has .role (list "gateway" "kafka")) ($values.push).allowedDestinations -}}
{{- $_ := set $own "push.allowed.destinations" (join "," $values.push.allowedDestinations) -}}
{{- end -}}
{{- if and (eq .role "gateway") $values.connect.enabled -}}
{{- $_ := set $own "console.connect.url" (printf "%s://%s" (ternary "https" "http" $values.tls.enabled) (include "barnabas.connect" .root)) -}}
{{- end -}}
{{- toYaml (mergeOverwrite $own (deepCopy (default dict $values.config)) (deepCopy (default dict (index $values .role).config))) -}}
{{- end -}}

{{/* By which nodes of a configuration, as YAML, serve HTTP. */}}
{{- define "barnabas.httpScheme" -}}
{{- ternary "https" "http" (eq (index (fromYaml .) "http.ssl.enable" | toString | lower) "true") -}}
{{- end -}}

{{/* host:port of the REST interface of Connect's workers. */}}
{{- define "barnabas.connect" -}}
{{- printf "%s-connect.%s.svc.%s:8083" (include "barnabas.name" .) .Release.Namespace .Values.clusterDomain -}}
{{- end -}}

{{/* The host at which clients begin. */}}
{{- define "barnabas.front" -}}
{{- printf "%s%s.%s.svc.%s" (include "barnabas.name" .) (ternary "-gateway" "" (eq .Values.mode "cluster")) .Release.Namespace .Values.clusterDomain -}}
{{- end -}}
