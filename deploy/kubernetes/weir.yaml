# A cluster of three Weir brokers. Each broker has its own volume and is also a controller.
#
# Push the image of "make image" to a registry that your cluster can reach, put its name on the
# "image:" line below, and run:
#
#     kubectl apply -f weir.yaml
#     kubectl rollout status statefulset/weir
#
# Clients in the same namespace then use the bootstrap address kafka:9092.
#
# Generated from deploy/helm by "make kubernetes".

# Kubernetes drains one node at a time, so that two of three replicas stay in sync.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: weir
  labels:
    app.kubernetes.io/name: weir
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: weir
---
# The bootstrap address of clients. It leads to brokers that are ready.
apiVersion: v1
kind: Service
metadata:
  name: kafka
  labels:
    app.kubernetes.io/name: weir
spec:
  selector:
    app.kubernetes.io/name: weir
  ports:
    - name: kafka
      port: 9092
      targetPort: kafka
    - name: registry
      port: 8081
      targetPort: registry
---
# The names of the pods. Brokers need them before they are ready, to find each other.
apiVersion: v1
kind: Service
metadata:
  name: weir
  labels:
    app.kubernetes.io/name: weir
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: weir
  ports:
    - name: kafka
      port: 9092
      targetPort: kafka
    - name: controller
      port: 9093
      targetPort: controller
    - name: gossip
      port: 9093
      targetPort: gossip
      protocol: UDP
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: weir
  labels:
    app.kubernetes.io/name: weir
spec:
  serviceName: weir
  replicas: 3
  # The first brokers bootstrap the cluster together, so none may wait for another to be ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: weir
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      partition: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: weir
    spec:
      terminationGracePeriodSeconds: 60 # a broker first hands its partitions over to the others
      enableServiceLinks: false # the variables of links begin with KAFKA_, like configs
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      volumes:
        - name: maintenance
          emptyDir:
            medium: Memory
      # Two brokers on one machine would fail together.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: weir
      containers:
        - name: broker
          image: weir
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 256Mi
          command:
            - bash
            - -ec
            - |
              given=${!KAFKA_*}
              if [[ $POD_MAINTENANCE = all || " $POD_MAINTENANCE " = *" ${POD_NAME##*-} "* ]]; then
                trap 'exit 0' TERM
                # Commands of kubectl exec lack this script's variables, but read this file.
                for name in ${!KAFKA_@}; do
                  [[ " $given " != *" $name "* ]] || continue
                  key=${name#KAFKA_} && key=${key//___/-} && key=${key//_/.}
                  printf '%s=%s\n' "${key,,}" "${!name}"
                done >/mnt/shared/config/server.properties
                echo "$POD_NAME is in maintenance mode and runs no broker"
                while true; do sleep 1; done
              fi
              # A new listener inherits the client listener's configs, so that it is no easier to get in.
              add_listener() {
                KAFKA_LISTENERS+=,$1://$2
                KAFKA_ADVERTISED_LISTENERS+=,$1://$3
                KAFKA_LISTENER_SECURITY_PROTOCOL_MAP+=,$1:PLAINTEXT
                for name in ${!KAFKA_@} ${!WEIR_@}; do
                  own=${name/_LISTENER_NAME_${KAFKA_INTER_BROKER_LISTENER_NAME}_/_LISTENER_NAME_$1_}
                  [[ -v $own ]] || export "$own=${!name}"
                done
              }
              add_listener FORWARDED 127.0.0.1:9094 localhost:$((9094 + ${POD_NAME##*-}))
              exec /etc/kafka/docker/run
          ports:
            - name: kafka
              containerPort: 9092
            - name: controller
              containerPort: 9093
            - name: gossip
              containerPort: 9093
              protocol: UDP
            - name: http
              containerPort: 8092
            - name: registry
              containerPort: 8081
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_MAINTENANCE
              valueFrom:
                configMapKeyRef:
                  name: weir
                  key: maintenance
                  optional: true
            - name: KAFKA_ADVERTISED_LISTENERS
              value: "PLAINTEXT://$(POD_NAME).weir.$(POD_NAMESPACE).svc:9092"
            - name: KAFKA_CONTROLLER_LISTENER_NAMES
              value: "CONTROLLER"
            - name: KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS
              value: "weir-0.weir.$(POD_NAMESPACE).svc:9093,weir-1.weir.$(POD_NAMESPACE).svc:9093,weir-2.weir.$(POD_NAMESPACE).svc:9093"
            - name: KAFKA_DEFAULT_REPLICATION_FACTOR
              value: "3"
            - name: KAFKA_INITIAL_BROKER_REGISTRATION_TIMEOUT_MS
              value: "86400000"
            - name: KAFKA_INTER_BROKER_LISTENER_NAME
              value: "PLAINTEXT"
            - name: KAFKA_LISTENER_SECURITY_PROTOCOL_MAP
              value: "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
            - name: KAFKA_LISTENERS
              value: "PLAINTEXT://:9092,CONTROLLER://:9093"
            - name: KAFKA_LOG_DIRS
              value: "/data"
            - name: KAFKA_LOST_DATA_POLICY
              value: "wait"
            - name: KAFKA_MIN_INSYNC_REPLICAS
              value: "2"
            - name: KAFKA_PROCESS_ROLES
              value: "broker,controller"
            - name: KAFKA_SCHEMA_REGISTRY_HOST_NAME
              value: "$(POD_NAME).weir.$(POD_NAMESPACE).svc"
            - name: WEIR_CLUSTER_BALANCE
              value: "off"
            # A pod that does not respond may have the cluster's data, so an empty pod 0 waits for it.
            - name: WEIR_CONTROLLER_QUORUM_BOOTSTRAP_REQUIRE_ALL
              value: "true"
            # Metrics, health and the console: see docs/reference/metrics.md.
            - name: WEIR_HTTP_LISTENERS
              value: HTTP://0.0.0.0:8092
          # After a restart, the replicas of a broker first catch up with the others. Until then,
          # the other brokers have to stay, so that producers can continue. A copy may take a day.
          startupProbe:
            httpGet:
              path: /readyz/in-sync
              port: http
            periodSeconds: 2
            failureThreshold: 43200
          # Brokers serve clients without a controller. Earlier images ignore the parameter.
          readinessProbe:
            httpGet:
              path: /readyz?exclude=controller
              port: http
            periodSeconds: 2
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - name: data
              mountPath: /data
            - name: maintenance
              mountPath: /mnt/shared/config
  volumeClaimTemplates:
    # The API server adds apiVersion and kind, so Argo CD would report their absence as a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
