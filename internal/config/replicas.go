package config

import (
	"slices"
	"strconv"
)

// This file has the defaults by which the topics of a cluster with three voters or more survive
// the loss of a node.

const (
	minISRKey = "min.insync.replicas"

	safeReplicas = 3
	safeMinISR   = 2
)

// safeFactor returns the default of default.replication.factor. It follows the offsets topic,
// because a cluster with fewer than three brokers has had to lower that one.
func (b *Broker) safeFactor() int {
	factor, err := strconv.Atoi(trim(b.set["offsets.topic.replication.factor"]))
	if err != nil {
		return safeReplicas
	}
	return min(max(factor, 1), safeReplicas)
}

// MinISRByReplicas reports whether the default of min.insync.replicas depends on a partition's replicas.
func (b *Broker) MinISRByReplicas() bool {
	return b.KRaft() && b.configuredVoters() >= safeReplicas && !b.IsSet(minISRKey)
}

// MinISR returns min.insync.replicas of a partition with so many replicas, not counting those that
// a move is adding. Where nothing sets it, a partition that can spare a replica needs two.
func (t *Topic) MinISR(replicas int) int32 {
	if t.MinISRByReplicas && replicas >= safeReplicas {
		return safeMinISR
	}
	return t.MinInsyncReplicas
}

// DescribeMinISR gives a result of [Broker.DescribeTopic] the default of min.insync.replicas that
// applies to the topic. It calls countReplicas only if that depends on the replicas.
func (b *Broker) DescribeMinISR(entries []Entry, countReplicas func() int) []Entry {
	i := slices.IndexFunc(entries, func(e Entry) bool { return e.Name == minISRKey && e.Source == SourceDefault })
	if i >= 0 && b.topicDefault.MinISRByReplicas {
		value := strconv.Itoa(int(b.topicDefault.MinISR(countReplicas())))
		entries[i].Value = &value
		entries[i].Synonyms = []Synonym{{minISRKey, &value, SourceDefault}}
	}
	return entries
}
