// Package partition implements Kafka's commands on the replicas and leaders of partitions: reassignment,
// elections, the sizes in log directories, and the comparison of replicas.
package partition
