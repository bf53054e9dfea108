# Generated from the chart by "go test -tags interop ./test/packaging/chart -run PlainManifest -update".
# Three nodes, each a broker and a voter. Clients in the namespace use kafka-nodes:9092.
# There is no TLS and no login, so any pod can read and delete every topic. The chart has both.
# Replace the image with your registry's copy. Apply a change only while "barnabas status" succeeds,
# and read docs/operate/kubernetes.md before you scale down.
# The controller listener gives full access to the metadata, so only the nodes may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "kafka"
spec:
  podSelector:
    matchLabels: {app: "kafka"}
  ingress:
    - ports:
        - port: 9092
        - port: 9404
    - ports: [{port: 9093}]
      from:
        - podSelector:
            matchLabels: {app: "kafka"}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "kafka"
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: "kafka"}
---
# For the --command-config of commands that run in a pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: "kafka-client"
data:
  admin.properties: |
    security.protocol=PLAINTEXT
---
apiVersion: v1
kind: Service
metadata:
  name: "kafka-nodes"
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no node is ready before the voters have found each other
  selector: {app: "kafka"}
  ports:
    - {name: controller, port: 9093}
    - {name: kafka, port: 9092}
    - {name: metrics, port: 9404}
---
# Unlike a pod's address, this one survives a restart, so no DNS cache delays the quorum.
apiVersion: v1
kind: Service
metadata:
  name: "kafka-voter-0"
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: kafka-0}
  ports: [{name: controller, port: 9093}]
---
# Unlike a pod's address, this one survives a restart, so no DNS cache delays the quorum.
apiVersion: v1
kind: Service
metadata:
  name: "kafka-voter-1"
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: kafka-1}
  ports: [{name: controller, port: 9093}]
---
# Unlike a pod's address, this one survives a restart, so no DNS cache delays the quorum.
apiVersion: v1
kind: Service
metadata:
  name: "kafka-voter-2"
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: kafka-2}
  ports: [{name: controller, port: 9093}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "kafka"
spec:
  serviceName: kafka-nodes
  replicas: 3
  podManagementPolicy: Parallel # a new quorum needs all its voters
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app: "kafka"}
  template:
    metadata:
      labels: {"app":"kafka"}
    spec:
      terminationGracePeriodSeconds: 3720 # a node stops only when the others can do without it
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: client, configMap: {name: kafka-client, optional: true}} # the first hook runs before it exists
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: "kafka"}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway # machines may have no zone
          labelSelector:
            matchLabels: {app: "kafka"}
      containers:
        - name: kafka
          image: "localhost/barnabas:latest"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: tmp, mountPath: /tmp}
            - {name: client, mountPath: /etc/barnabas/client, readOnly: true}
          command:
            - barnabas
            - start
            - --from-env
          ports:
            - {name: controller, containerPort: 9093}
            - {name: kafka, containerPort: 9092}
            - {name: metrics, containerPort: 9404}
          env:
            - name: KAFKA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: KAFKA_PROCESS_ROLES, value: "broker,controller"}
            - {name: KAFKA_CONTROLLER_QUORUM_VOTERS, value: "0@kafka-voter-0:9093,1@kafka-voter-1:9093,2@kafka-voter-2:9093"}
            - {name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER}
            - {name: KAFKA_LISTENERS, value: "PLAINTEXT://:9092,CONTROLLER://:9093"}
            - {name: KAFKA_ADVERTISED_LISTENERS, value: "PLAINTEXT://kafka-$(KAFKA_NODE_ID).kafka-nodes.$(NAMESPACE).svc:9092"}
            - {name: KAFKA_LISTENER_SECURITY_PROTOCOL_MAP, value: "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"}
            - {name: KAFKA_INTER_BROKER_LISTENER_NAME, value: PLAINTEXT}
            - {name: KAFKA_LOG_DIRS, value: /var/lib/kafka/data/logs} # the volume's root may have lost+found
            - {name: KAFKA_HTTP_LISTEN, value: ":9404"}
            - {name: KAFKA_DEFAULT_REPLICATION_FACTOR, value: "3"}
            - {name: KAFKA_MIN_INSYNC_REPLICAS, value: "2"}
            - {name: KAFKA_BALANCE_AUTO_ENABLE, value: "true"}
            - {name: KAFKA_CONTROLLED_SHUTDOWN_WAIT_MS, value: "3600000"}
            - name: KAFKA_INTER_BROKER_IP_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            failureThreshold: 6
            timeoutSeconds: 5
            terminationGracePeriodSeconds: 120
          readinessProbe: # updates and evictions wait until the replicas have caught up
            httpGet: {path: "/readyz?in-sync", port: metrics}
            periodSeconds: 1
            timeoutSeconds: 5
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
