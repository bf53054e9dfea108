package znode

import "strconv"

// KafkaBrokers is our own znode. It has an empty child for each broker that ran Apache Kafka when
// another broker last identified it.
const KafkaBrokers = "/brokers/barnabas_kafka_brokers"

// KafkaBrokerPath records that a broker was last seen as Kafka.
func KafkaBrokerPath(broker int32) string { return KafkaBrokers + "/" + strconv.Itoa(int(broker)) }
