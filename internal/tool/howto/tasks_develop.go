package howto

var topicTasks = []Task{{
	Phrase:  "create a topic",
	Words:   "create-topic create new add make declare exchange stream compacted",
	Command: "barnabas topics create TOPIC -p COUNT",
}, {
	Phrase: "list the topics, or see which fill the disk",
	Words: "list-topics list size disk disk-usage space usage storage du df bytes large big biggest largest heaviest cost capacity " +
		"log-dirs volume ls show all overview inventory",
	Command: "barnabas topics list -l --sort size",
}, {
	Phrase:  "see a topic's partitions, leaders and replicas",
	Words:   "describe describe-topic leader isr in-sync partition replica details inspect metadata info show assignment placement",
	Command: "barnabas topics describe TOPIC",
}, {
	Phrase: "change how long records are kept",
	Words: "retention retain ttl expire expiry expiration keep age lifetime time-to-live retention-ms retention-bytes message-ttl " +
		"max-length max-age old cleanup forever days long period",
	Command: "barnabas configs set TOPIC retention.ms=7d -b HOST:PORT",
	Page:    "docs/operate/daily/cleanup.md", InManual: true,
}, {
	Phrase:  "keep only the latest record of each key",
	Words:   "compact compaction cleanup-policy cleaner latest last-value changelog policy",
	Command: "barnabas configs set TOPIC cleanup.policy=compact -b HOST:PORT",
	Page:    "docs/operate/daily/cleanup.md",
}, {
	Phrase:  "see a topic's settings",
	Words:   "setting configuration property parameter attribute option override default get-config",
	Command: "barnabas configs describe TOPIC --all",
}, {
	Phrase: "change a topic's setting, such as the largest record",
	Words: "alter set change update edit modify configure alter-config max-message-bytes message-size too-large large maximum max " +
		"oversized compress compression min-insync-replicas min-isr segment tune setting",
	Command: "barnabas configs set TOPIC max.message.bytes=10MiB -b HOST:PORT",
}, {
	Phrase:  "add partitions",
	Words:   "partition add-partitions repartition increase grow expand resize shard parallelism concurrency scale more alter",
	Command: "barnabas topics alter TOPIC -p COUNT -b HOST:PORT",
	Page:    "docs/operate/daily/README.md#an-example", InManual: true,
}, {
	Phrase:  "change a topic's number of replicas",
	Words:   "replication-factor rf replica replicate replication redundancy copies high-availability ha",
	Command: "barnabas topics alter TOPIC --replication-factor COUNT -b HOST:PORT",
	Page:    "docs/operate/scaling/README.md#the-number-of-replicas",
}, {
	Phrase: "delete the records of a topic or queue, and keep it",
	Words: "purge empty truncate clear flush wipe trim trim-prefix purge-queue erase drain clean discard delete-messages delete " +
		"remove reset",
	Command: "barnabas topics empty TOPIC -b HOST:PORT",
	Deletes: true,
}, {
	Phrase:  "delete a topic",
	Words:   "delete delete-topic remove drop destroy rm del delete-queue",
	Command: "barnabas topics delete TOPIC -b HOST:PORT",
	Deletes: true,
}, {
	Phrase:  "see who writes and reads a topic",
	Words:   "who producer writer reader publisher consumer owner uses usage lineage dependency subscriber client",
	Command: "barnabas clients --topic TOPIC",
	Page:    "docs/operate/daily/clients.md",
}, {
	Phrase:  "find the topics that nobody uses",
	Words:   "unused idle inactive stale abandoned orphan obsolete dormant forgotten unused-topics cleanup clean-up dead old",
	Command: "barnabas clients --unused-topics 7d",
	Page:    "docs/operate/daily/clients.md",
}, {
	Phrase:  "count a topic's records, or see its first and last offsets",
	Words:   "count offset watermark high-watermark end-offset number total many length earliest latest",
	Command: "barnabas get-offsets TOPIC",
}, {
	Phrase: "keep topics, users and ACLs in files",
	Words: "yaml gitops declarative declare terraform ansible iac manifest definitions provision strimzi git import diff drift " +
		"plan code file",
	Command: "barnabas apply FILE --dry-run",
	Page:    "docs/operate/daily/apply.md",
}}

var recordTasks = []Task{{
	Phrase: "send a record",
	Words: "send publish write put post push enqueue emit insert submit producer pub message record event send-message key header " +
		"test",
	Command: "echo VALUE | barnabas produce TOPIC -k KEY",
	Page:    "docs/develop/records.md#write",
}, {
	Phrase:  "send the lines of a file",
	Words:   "import load upload file bulk batch ingest seed jsonl ndjson lines stdin",
	Command: "barnabas produce TOPIC < FILE",
	Page:    "docs/develop/records.md#write",
}, {
	Phrase:  "send the rows of a CSV file",
	Words:   "csv tsv spreadsheet excel import load row column table",
	Command: "barnabas produce TOPIC --input csv --key-field COLUMN < FILE",
	Page:    "docs/develop/data.md#csv-into-a-topic",
}, {
	Phrase:  "save a topic as CSV, for a spreadsheet",
	Words:   "csv export spreadsheet excel column table analyst",
	Command: "barnabas consume TOPIC -o csv --columns key,COLUMN > FILE",
	Page:    "docs/develop/data.md#a-topic-as-csv",
}, {
	Phrase: "move data from and to PostgreSQL, or into Parquet files",
	Words:  "postgres postgresql psql parquet duckdb export outbox database sql etl pipeline warehouse lake analytics",
	Page:   "docs/develop/data.md#postgresql-and-parquet",
}, {
	Phrase: "see a topic's newest records",
	Words: "read peek browse view last latest newest recent print show cat get fetch receive poll pull look inspect sample head " +
		"message record event payload content header key consumer get-messages receive-message kcat kafkacat",
	Command: "barnabas consume TOPIC --last 10 --verbose",
	Page:    "docs/develop/records.md#read", InManual: true,
}, {
	Phrase:  "watch records as they arrive",
	Words:   "tail follow watch live subscribe listen stream sub real-time trace firehose tap",
	Command: "barnabas consume TOPIC --last 0 --follow",
	Page:    "docs/develop/records.md#read",
}, {
	Phrase: "search records by content, key or time",
	Words: "search find grep filter query lookup where match locate select scan since until timestamp time date key field jq sql " +
		"message",
	Command: "barnabas consume TOPIC --since 1d --where 'status = failed'",
	Page:    "docs/develop/records.md#search",
}, {
	Phrase:  "run a command for each record, and go on where it stopped",
	Words:   "exec execute shell script xargs each handler process pipe commit-on-write",
	Command: "barnabas consume TOPIC --group GROUP --exec cat -b HOST:PORT",
	Page:    "docs/develop/records.md#read-in-a-group",
}, {
	Phrase:  "save a topic's records in a file",
	Words:   "dump save download extract archive export json jsonl file",
	Command: "barnabas consume TOPIC --raw -o json > FILE",
}, {
	Phrase:  "download records, or see and replay dead letters, in a browser",
	Words:   "download browser spreadsheet excel csv dead-letter dlq",
	Command: "barnabas ui --allow-writes",
	Page:    "docs/operate/daily/ui.md",
}, {
	Phrase:  "copy records to another topic",
	Words:   "copy clone cp shovel forward rename pipe transfer duplicate republish move",
	Command: "barnabas consume TOPIC --raw -o json | barnabas produce OTHER --input json",
}, {
	Phrase:  "delete the records of one key",
	Words:   "tombstone null gdpr forget erase redact delete-key key",
	Command: "barnabas topics delete-key TOPIC KEY -b HOST:PORT",
	Page:    "docs/develop/records.md#replace-or-delete-a-key",
	Deletes: true,
}, {
	Phrase: "take records from webhooks or over HTTP",
	Words: "webhook http rest proxy http-proxy pandaproxy curl post api hook gateway bridge endpoint https ingest github stripe " +
		"alertmanager cloudevents sns",
	Command: "barnabas rest-proxy",
	Page:    "docs/develop/http.md", InManual: true,
}, {
	Phrase: "take batches from a log shipper, at /lines or /array",
	Words: "shipper log-shipper fluent-bit fluentd vector logstash filebeat syslog ship log ndjson jsonl lines array batch bulk " +
		"ingest http",
	Command: "barnabas rest-proxy",
	Page:    "docs/develop/http.md#log-shippers",
}, {
	Phrase: "connect my application",
	Words: "client library sdk driver application app java python go golang node javascript spring librdkafka dotnet connect " +
		"connection bootstrap example timeout idempotence deduplicate dedupe dedup duplicate exactly-once linger",
	Page: "docs/develop/clients.md",
}, {
	Phrase: "run a broker on my laptop or in tests",
	Words: "local dev development laptop run launch serve server docker container compose testcontainers quickstart tutorial " +
		"getting-started try sandbox test ci install",
	Command: "barnabas start",
	Page:    "docs/start/tutorial.md",
}}

var groupTasks = []Task{{
	Phrase:  "list the consumer groups with their lag",
	Words:   "lag consumer consumer-group list-groups backlog subscription subscriber reader behind pending unread unconsumed list",
	Command: "barnabas groups list -l",
	Page:    "docs/operate/daily/lag.md",
}, {
	Phrase: "find out why a group lags",
	Words: "lag stuck slow behind stall lagging-consumer hang blocked backlog latency diagnose troubleshoot debug explain frozen " +
		"progress catch-up rebalance consumer",
	Command: "barnabas why --group GROUP",
	Page:    "docs/operate/daily/lag.md", InManual: true,
}, {
	Phrase: "see a group's offsets and members",
	Words: "offset member commit committed position assignment assigned owner describe-group consumer progress checkpoint cursor " +
		"describe",
	Command: "barnabas groups describe GROUP",
}, {
	Phrase: "rewind a group, so that it reads records again",
	Words: "rewind reset seek replay reprocess reset-offsets reread reconsume rerun offset earliest beginning again back backfill " +
		"redo time-travel",
	Command: "barnabas groups reset-offsets GROUP --rewind 90m -b HOST:PORT",
	Page:    "docs/operate/daily/lag.md#rewind-a-group", InManual: true,
}, {
	Phrase:  "skip a record that a consumer fails on",
	Words:   "skip poison poison-pill bad jump fast-forward advance ahead ignore bypass seek malformed unblock",
	Command: "barnabas groups reset-offsets GROUP --topic TOPIC:PARTITION --to-offset NEXT -b HOST:PORT",
	Page:    "docs/operate/daily/lag.md#skip-a-record",
}, {
	Phrase:  "delete a group",
	Words:   "delete-group unsubscribe delete remove stale abandoned cleanup",
	Command: "barnabas groups delete GROUP -b HOST:PORT",
	Deletes: true,
}, {
	Phrase:  "find a transaction that hangs",
	Words:   "hanging txn abort exactly-once eos read-committed uncommitted lso open fence zombie idempotent",
	Command: "barnabas transactions find-hanging TOPIC",
}, {
	Phrase:  "inspect or reset a Kafka Streams application",
	Words:   "streams kafka-streams application-reset topology ktable state-store",
	Command: "barnabas streams-groups describe GROUP",
	Page:    "docs/develop/streams.md",
}}

var queueTasks = []Task{{
	Phrase:  "create a work queue",
	Words:   "queue create-queue job worker work task work-queue share competing sqs rabbitmq rabbit amqp celery declare create",
	Command: "barnabas share-groups create GROUP --topic TOPIC",
	Page:    "docs/develop/queues.md", InManual: true,
}, {
	Phrase:  "delay a queue's jobs",
	Words:   "delay schedule defer later postpone timer delay-seconds delayed-message reminder wait future snooze cron",
	Command: "barnabas share-groups create GROUP --topic TOPIC --delay 15m -b HOST:PORT",
	Page:    "docs/develop/queues.md#delayed-jobs",
}, {
	Phrase: "set how often and how long a job is tried",
	Words: "retry attempt backoff visibility visibility-timeout lock lease redeliver redelivery max-receive-count delivery-limit " +
		"timeout ack-timeout requeue extend prefetch",
	Command: "barnabas share-groups create GROUP --topic TOPIC --attempts 8 --backoff 5s --lock-duration 1m -b HOST:PORT",
	Page:    "docs/develop/queues.md#settings",
}, {
	Phrase:  "see how many jobs wait in a queue",
	Words:   "depth queue-depth queue backlog waiting pending in-flight unacked ready length list-queues queue-attributes job count",
	Command: "barnabas share-groups describe GROUP",
	Page:    "docs/develop/queues.md#administration",
}, {
	Phrase:  "take a job from a queue, and acknowledge it if a command succeeds",
	Words:   "ack acknowledge nack dequeue receive reject release pop take receive-message worker job queue exec shell script",
	Command: "barnabas console-share-consumer TOPIC -g GROUP -n 1 --exec cat -b HOST:PORT",
	Page:    "docs/develop/queues.md#workers",
}, {
	Phrase:  "see a queue's dead letters",
	Words:   "dead-letter dlq dlx dlt dead letter dead-letter-queue failed failure poison rejected parked undeliverable",
	Command: "barnabas consume dlq.GROUP --verbose",
	Page:    "docs/develop/queues.md#dead-letters",
}, {
	Phrase: "run a queue's dead letters again",
	Words: "redrive replay requeue resend resubmit dead-letter dlq dlx dlt retry reprocess redeliver dead letter dead-letter-queue " +
		"failed shovel message-move",
	Command: "barnabas share-groups replay GROUP -b HOST:PORT",
	Page:    "docs/develop/queues.md#replay", InManual: true,
}, {
	Phrase: "map exchanges, bindings and routing keys to topics",
	Words: "exchange binding bind routing routing-key route fanout pub-sub broadcast priority fifo order message-group vhost " +
		"rabbitmq rabbit amqp",
	Page: "docs/develop/queues.md#coming-from-rabbitmq",
}}

var schemaTasks = []Task{{
	Phrase:  "register a schema",
	Words:   "register avro protobuf proto json-schema registry schema-registry subject serde serialize contract upload",
	Command: "barnabas schemas register SUBJECT -f FILE -b HOST:PORT",
	Page:    "docs/develop/registry.md",
}, {
	Phrase:  "list the schemas and their versions",
	Words:   "subject registry schema-registry avro protobuf versions decode deserialize",
	Command: "barnabas schemas list",
	Page:    "docs/develop/schemas.md",
}, {
	Phrase: "have a topic reject records that do not fit its schema",
	Words:  "validate validation schema-validation enforce invalid malformed reject contract conform strict garbage quality schema",
	Page:   "docs/develop/validation.md",
}, {
	Phrase:  "see or change schemas in a browser",
	Words:   "schema edit editor browser web",
	Command: "barnabas ui --allow-writes",
	Page:    "docs/operate/daily/ui.md#pages",
}, {
	Phrase:  "check that a changed schema is compatible",
	Words:   "compatibility compatible compat evolve evolution breaking backward check verify validate",
	Command: "barnabas schemas check SUBJECT -f FILE",
	Page:    "docs/develop/registry.md#check-a-change-before-it-is-merged",
}}
