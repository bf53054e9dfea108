package wire

// MaxPartitionsPerRequest is how many partitions one CreateTopics or CreatePartitions request may add, over
// all of its topics. Kafka 4.4 rejects a larger request as a whole, and so does a broker on the embedded ZooKeeper.
//
// Kafka also counts each new topic and each of its configs against this number.
const MaxPartitionsPerRequest = 10_000
