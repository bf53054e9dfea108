package howto

var accessTasks = []Task{{
	Phrase: "give an application a login and access",
	Words: "access credential account service-account create-user add-user password scram sasl login authenticate authentication " +
		"auth onboard api-key principal permission application secret iam create add jaas plain",
	Command: "barnabas users create NAME --produce TOPIC --consume TOPIC --group GROUP -b HOST:PORT",
	Page:    "docs/operate/security/users.md", InManual: true,
}, {
	Phrase: "let a user read or write another topic",
	Words: "grant permission allow authorize authorization authz permit right privilege access set-permissions read-only policy " +
		"acl",
	Command: "barnabas users grant NAME --consume TOPIC -b HOST:PORT",
	Page:    "docs/operate/security/users.md",
}, {
	Phrase: "share a cluster among teams, each within its limits",
	Words:  "team tenant multi-tenant multi-tenancy naming naming-convention chargeback showback budget guardrail self-service department namespace",
	Page:   "docs/operate/teams.md", InManual: true,
}, {
	Phrase:  "give a team its rights",
	Words:   "role rbac team prefix wildcard people group right permission grant",
	Command: "barnabas acls add --allow-principal Group:TEAM --operation read,describe --topic TOPIC -b HOST:PORT",
	Page:    "docs/operate/security/authorization.md#groups",
}, {
	Phrase:  "see who may do what",
	Words:   "permission list-permissions right privilege denied unauthorized forbidden access who whoami authorization security",
	Command: "barnabas acls list",
	Page:    "docs/operate/security/authorization.md",
}, {
	Phrase:  "change a password, or revoke a leaked one",
	Words:   "password rotate revoke leak compromised passwd change-password reset-password credential secret stolen",
	Command: "barnabas users set-password NAME -b HOST:PORT",
	Page:    "docs/operate/security/users.md#revoke-access", InManual: true,
}, {
	Phrase: "take a user's access away",
	Words: "revoke offboard delete-user remove-user disable deactivate block ban deny kick lock-out disconnect kill close remove " +
		"delete",
	Command: "barnabas users delete NAME -b HOST:PORT",
	Deletes: true,
	Page:    "docs/operate/security/users.md#revoke-access",
}, {
	Phrase: "reset the admin's password",
	Words:  "admin administrator superuser root forgot locked-out password",
	Page:   "docs/operate/security/users.md#change-or-reset-the-admins-password",
}, {
	Phrase: "let people sign in through the company's provider",
	Words: "sso single-sign-on sign-on sign-in oidc openid oauth oauth2 oauthbearer okta keycloak entra azure-ad google saml idp " +
		"identity jwt token login log-in",
	Page: "docs/operate/security/single-sign-on.md", InManual: true,
}, {
	Phrase: "log in with Kerberos",
	Words:  "kerberos gssapi keytab krb5 kdc active-directory",
	Page:   "docs/operate/security/kerberos.md",
}, {
	Phrase:  "limit a client's throughput",
	Words:   "quota throttle rate-limit limit rate bandwidth cap noisy noisy-neighbor byte-rate restrict backpressure flow-control",
	Command: "barnabas configs set --user NAME producer_byte_rate=5MiB --bootstrap-server HOST:PORT",
	Page:    "docs/operate/security/quotas.md",
}, {
	Phrase:  "list the quotas",
	Words:   "quota throttle limit",
	Command: "barnabas configs describe --entity-type users",
}, {
	Phrase: "set up a secure cluster with TLS",
	Words: "tls ssl mtls secure security encrypt encryption production setup install deploy bootstrap harden keystore truststore " +
		"cluster",
	Command: "barnabas init --nodes HOST1,HOST2,HOST3 --out DIR",
	Page:    "docs/start/cluster.md",
}, {
	Phrase:  "renew the certificates",
	Words:   "certificate cert renew rotate tls ssl ca expire expiry pem x509 pki",
	Command: "barnabas init --out DIR --renew",
	Page:    "docs/operate/security/certificates.md#renew-the-certificates", InManual: true,
}, {
	Phrase: "keep an audit trail of all changes",
	Words:  "audit trail compliance who changes",
	Page:   "docs/operate/security/audit.md",
}, {
	Phrase:  "save a cluster's address and login, to switch between clusters",
	Words:   "context switch environment env login log-in connect connection bootstrap address staging use remote credential",
	Command: "barnabas profile save NAME --command-config FILE",
	Page:    "docs/operate/security/users.md#profiles",
}}

var clusterTasks = []Task{{
	Phrase: "check the cluster's health and its brokers",
	Words: "health healthy broker node cluster check problem up down alive ping ready overview info state controller " +
		"under-replicated urp offline outage alarm doctor diagnostics error uptime cluster-status cluster-health",
	Command: "barnabas status",
	Page:    "docs/recover/README.md",
}, {
	Phrase: "find out why a topic is unavailable",
	Words: "unavailable offline leaderless no-leader under-replicated urp out-of-sync isr not-enough-replicas stuck troubleshoot " +
		"diagnose debug broken error timeout",
	Command: "barnabas why TOPIC",
	Page:    "docs/operate/daily/troubleshooting.md",
}, {
	Phrase: "see who is connected, and who sends the most",
	Words: "connection connected producer publisher who traffic throughput top busy busiest hot noisy channel session ip rate " +
		"activity load list-connections consumer stats",
	Command: "barnabas clients --sort bytes-in",
	Page:    "docs/operate/daily/clients.md",
}, {
	Phrase:  "see which clients fail, and why",
	Words:   "failing failure error denied rejected unauthorized refused throttled exception authentication",
	Command: "barnabas clients --failing",
	Page:    "docs/operate/daily/clients.md",
}, {
	Phrase:  "see Kafka Connect's connectors and their state",
	Words:   "connect kafka-connect sink source debezium cdc jdbc task pipeline integration plugin etl",
	Command: "barnabas connectors list",
	Page:    "docs/operate/daily/connect.md",
}, {
	Phrase:  "find out why a connector has failed",
	Words:   "connect kafka-connect sink source task failed failure stack-trace trace exception",
	Command: "barnabas connectors describe NAME",
	Page:    "docs/operate/daily/connect.md",
}, {
	Phrase:  "restart a connector and its failed tasks",
	Words:   "restart restart-connector connect kafka-connect task sink source failed bounce revive",
	Command: "barnabas connectors restart NAME --url URL -b HOST:PORT",
	Page:    "docs/operate/daily/connect.md", InManual: true,
}, {
	Phrase:  "pause, stop or resume a connector",
	Words:   "pause resume suspend unpause stop halt connect kafka-connect sink source",
	Command: "barnabas connectors pause NAME --url URL -b HOST:PORT",
	Page:    "docs/operate/daily/connect.md",
}, {
	Phrase:  "open the web UI",
	Words:   "web dashboard console gui browser management web-ui frontend portal akhq kafdrop kafka-ui visual graph",
	Command: "barnabas ui",
	Page:    "docs/operate/daily/ui.md",
}, {
	Phrase:  "see what has happened, and who changed what",
	Words:   "history events happened timeline incident post-mortem yesterday night past changes who",
	Command: "barnabas events",
	Page:    "docs/operate/history.md",
}, {
	Phrase:  "be warned before a disk fills or a group loses records",
	Words:   "forecast predict trend early-warning",
	Command: "barnabas events --since 7d",
	Page:    "docs/operate/history.md#see-what-is-coming",
}, {
	Phrase:  "get a message when something is wrong, or watch for it",
	Words:   "notify notification slack alert alarm mattermost discord ntfy pager on-call",
	Command: "barnabas events --follow",
	Page:    "docs/operate/history.md#get-a-message-in-slack",
}, {
	Phrase: "get metrics and alerts",
	Words: "metric monitor prometheus grafana alert alarm jmx observability scrape exporter stats statistics telemetry " +
		"notification cloudwatch datadog dashboard cpu memory",
	Page: "docs/operate/monitoring.md", InManual: true,
}, {
	Phrase:  "read a broker's log, or change its level",
	Words:   "log logger log-level debug verbose level journal journalctl log4j trace",
	Command: "barnabas configs set --broker-logger BROKER root=DEBUG -b HOST:PORT",
	Page:    "docs/operate/daily/logging.md",
}, {
	Phrase: "free a full disk",
	Words:  "full disk-full disk space free reclaim no-space enospc storage",
	Page:   "docs/recover/full-disk.md",
}, {
	Phrase: "add a node",
	Words:  "add-broker add-node scale scale-out scale-up expand grow join broker node capacity add",
	Page:   "docs/operate/scaling/README.md#add-a-node", InManual: true,
}, {
	Phrase:  "remove a node",
	Words:   "remove-broker remove-node retire shrink scale-in scale-down evacuate downsize evict drain cordon broker node remove",
	Command: "barnabas decommission BROKER -b HOST:PORT",
	Deletes: true,
	Page:    "docs/operate/scaling/README.md#remove-a-node", InManual: true,
}, {
	Phrase: "replace a node, or one that is lost",
	Words:  "replace swap lost dead died crash hardware machine rebuild broker node failure",
	Page:   "docs/recover/lost-machine.md", InManual: true,
}, {
	Phrase: "even out replicas, leaders and disks",
	Words: "balance reassign move skew uneven imbalance unbalanced redistribute spread hot hotspot hot-key relocate leader " +
		"leadership elect preferred cruise-control rack",
	Command: "barnabas rebalance",
	Page:    "docs/operate/scaling/README.md",
}, {
	Phrase: "upgrade or restart without downtime",
	Words: "upgrade restart rolling rolling-restart reboot maintenance drain cordon update patch downgrade rollback roll-back " +
		"release stop shutdown bounce downtime",
	Page: "docs/operate/upgrade.md", InManual: true,
}, {
	Phrase: "let clients in through NAT or a proxy",
	Words: "nat outside external advertised advertised-listeners listener expose firewall load-balancer ingress haproxy network " +
		"port public dns proxy",
	Page: "docs/operate/outside.md", InManual: true,
}, {
	Phrase: "run on Kubernetes",
	Words:  "kubernetes k8s helm chart operator pod kubectl openshift argo deploy",
	Page:   "docs/operate/kubernetes.md",
}, {
	Phrase:  "measure throughput and latency",
	Words:   "benchmark bench perf performance load-test stress speed throughput latency measure generate load test",
	Command: "barnabas producer-perf-test --topic TOPIC --num-records 10000 --record-size 100 --throughput -1",
}, {
	Phrase:  "collect what a bug report needs",
	Words:   "bug report support bundle diagnostics issue debug",
	Command: "barnabas debug-bundle",
	Page:    "docs/operate/daily/troubleshooting.md#reporting-a-bug",
}}

var recoveryTasks = []Task{{
	Phrase:  "back up the cluster",
	Words:   "back-up backed-up snapshot s3 bucket disaster disaster-recovery dr archive save",
	Command: "barnabas backup status",
	Page:    "docs/operate/copies/backup.md", InManual: true,
}, {
	Phrase:  "get a deleted topic back",
	Words:   "undelete recover recovery restoration undo deleted accident point-in-time pitr lost loss bring-back",
	Command: "barnabas restore --topic TOPIC --as OTHER --time 2h -b HOST:PORT",
	Page:    "docs/recover/deleted-topic.md", InManual: true,
}, {
	Phrase: "keep a standby in another region, and fail over",
	Words: "failover standby replicate replication dr disaster disaster-recovery region geo mirrormaker mm2 cluster-link link " +
		"federation shovel promote failback switchover datacenter sync",
	Command: "barnabas mirror create LINK --source SOURCE:PORT --topics PATTERN -b HOST:PORT",
	Page:    "docs/operate/copies/standby.md",
}, {
	Phrase: "keep old records in an object store",
	Words:  "tiered tier tiered-storage s3 offload cold remote object-store archive bucket azure gcs infinite storage",
	Page:   "docs/operate/copies/tiered-storage.md",
}, {
	Phrase: "know what survives a power loss, or turn fsync off",
	Words:  "durability durable fsync acks persistent power-loss data-loss loss guarantee safe confirm reliability",
	Page:   "docs/operate/durability.md#what-survives", InManual: true,
}, {
	Phrase: "check or repair damaged files",
	Words:  "corrupt corruption damage repair checksum crc fsck scrub integrity fix",
	Page:   "docs/recover/damage.md",
}, {
	Phrase: "move from Kafka",
	Words:  "migrate migration kafka msk confluent redpanda kraft cutover switch move import mirror",
	Page:   "docs/operate/migration/README.md", InManual: true,
}, {
	Phrase: "retire Apache ZooKeeper",
	Words:  "zookeeper zk quorum kraft raft ensemble voter",
	Page:   "docs/operate/migration/to-a-quorum.md", InManual: true,
}}
