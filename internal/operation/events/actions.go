package events

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/sys/prose"
)

// actions has a phrase for each action of the audit log. A phrase begins with a verb in its base form,
// so that it can follow "tried to". A test finds the actions that are missing here.
var actions = map[string]sentence{
	// Kafka's APIs for administrators.
	"AddRaftVoter":                phrase("add %s to the metadata quorum"),
	"AlterClientQuotas":           setConfigs,
	"AlterConfigs":                setConfigs,
	"AlterPartitionReassignments": reassign,
	"AlterReplicaLogDirs":         phrase("move replicas of %s to another log directory"),
	"AlterShareGroupOffsets":      moveGroup,
	"AlterUserScramCredentials":   changePassword,
	"CreateAcls":                  createACL,
	"CreateDelegationToken":       phraseWith("create %s", "owner", " for %s"),
	"CreatePartitions":            growTopic,
	"CreateTopics":                createTopic,
	"DeleteAcls":                  deleteACL,
	"DeleteGroups":                withOldOffsets("delete %s"),
	"DeleteRecords":               deleteRecords,
	"DeleteShareGroupOffsets":     withOldOffsets("delete offsets of %s"),
	"DeleteTopics":                phraseIf("delete %s", "without_backup", " without waiting for the backup"),
	"ElectLeaders":                electLeaders,
	"ExpireDelegationToken":       phrase("change the expiry of %s"),
	"IncrementalAlterConfigs":     setConfigs,
	"InitProducerId":              phrase("fence the producer with %s"),
	"LeaveGroup":                  removeMembers,
	"OffsetCommit":                moveGroup,
	"OffsetDelete":                withOldOffsets("delete offsets of %s"),
	"RemoveRaftVoter":             phrase("remove %s from the metadata quorum"),
	"RenewDelegationToken":        phrase("renew %s"),
	"UnregisterBroker":            phrase("unregister %s"),
	"UpdateFeatures":              phraseWith("set %s", "level", " to level %s"),
	"WriteTxnMarkers":             endTransaction,

	// Kafka's APIs between brokers, which anybody with ClusterAction can send.
	"AllocateProducerIds":       phrase("reserve producer ids for %s"),
	"AlterPartition":            phrase("change the in-sync replicas of partitions"),
	"ControlledShutdown":        phrase("move the leaders off %s for a shutdown"),
	"DeleteShareGroupState":     phrase("delete the delivery state of %s"),
	"InitializeShareGroupState": phrase("reset the delivery state of %s"),
	"LeaderAndIsr":              phrase("send a broker new leaders and replicas, as the controller does"),
	"StopReplica":               stopReplicas,
	"UpdateMetadata":            phrase("send a broker new metadata, as the controller does"),
	"WriteShareGroupState":      phrase("change the delivery state of %s"),

	// Our commands for administrators.
	"backup.now":             phrase("take a snapshot for the backup"),
	"balance.submit":         submitBalance,
	"damage.accept-loss":     phraseWith("give up damaged records of %s", "partition", " in partition %s"),
	"group-loss.acknowledge": phrase("acknowledge the lost records of %s"),
	"loss.acknowledge":       phraseOrAll("acknowledge the possible loss of records in %s", "all topics"),
	"mirror.create":          phraseWith("create the mirror %s", "link.source", " from %s"),
	"mirror.delete":          phrase("delete the mirror %s"),
	"mirror.failover":        phrase("fail over the topics of the mirror %s"),
	"mirror.follow":          phrase("make topics follow the mirror %s"),
	"mirror.pause":           phrase("pause the mirror %s"),
	"mirror.promote":         phrase("promote the topics of the mirror %s"),
	"mirror.resume":          phrase("resume the mirror %s"),
	"mirror.update":          phrase("change the settings of the mirror %s"),
	"restore.keep":           phraseOrAll("keep the present retention of %s after a restore", "all topics"),
	"restore.resume":         phraseOrAll("resume the retention of %s after a restore", "all topics"),
	"restore.run":            phraseOrAll("restore %s from the backup", "the cluster"),
	"schemas.accept-loss":    phrase("accept the loss of schemas"),
	"users.revoke":           phrase("close the old connections of %s"),

	// Our commands between brokers.
	"backup.deletion":              phrase("take a snapshot before a deletion"),
	"backup.pack":                  phrase("upload records of quiet partitions to the backup"),
	"backup.upload":                phrase("upload records to the backup"),
	"controller.create-partitions": growTopic,
	"controller.delete-topics":     phrase("delete %s"),
	"controller.elect-leaders":     phrase("elect leaders of %s"),
	"controller.reassign":          reassign,
	"cut.step":                     phrase("take a step towards a recovery point"),
	"mirror.abort":                 phrase("abort the open transactions of mirrored topics"),
	"mirror.clamp":                 phrase("lower the offsets of groups in mirrored topics"),
	"mirror.commit":                phrase("commit mirrored offsets of groups"),
	"mirror.edit":                  phrase("replace mirrored offsets of groups"),
	"mirror.evict":                 phrase("remove members of share groups for a failover"),
	"mirror.finish":                phrase("prepare mirrored partitions for writes"),
	"mirror.recommit":              phrase("move groups back to a mirror's recovery point"),
	"mirror.release":               phrase("delete mirrored records that their source had deleted"),
	"mirror.rewind":                phrase("set aside the records after a mirror's recovery point"),
	"mirror.unload":                phrase("drop the locks of share groups for a failover"),
	"restore.credentials":          phrase("give a broker the credentials for a restore"),
	"share.check":                  phrase("move share groups past deleted records"),
	"share.forget":                 phrase("remove the counts of a deleted share group"),
	"transactions.reconcile":       phrase("ask how open transactions must end"),

	// The schema registry.
	"POST /subjects/{subject}/versions":             phraseWith("register a schema in %s", "id", " with id %s"),
	"DELETE /subjects/{subject}":                    phraseIf("delete %s", "permanent", " permanently"),
	"DELETE /subjects/{subject}/versions/{version}": deleteVersion,
	"DELETE /contexts/{name}":                       phrase("delete the registry's %s"),
	"PUT /config":                                   setConfigs,
	"PUT /config/{subject}":                         setConfigs,
	"PUT /mode":                                     setConfigs,
	"PUT /mode/{subject}":                           setConfigs,
	"DELETE /config":                                phrase("reset the compatibility of %s"),
	"DELETE /config/{subject}":                      phrase("reset the compatibility of %s"),
	"DELETE /mode":                                  phrase("reset the mode of %s"),
	"DELETE /mode/{subject}":                        phrase("reset the mode of %s"),
	"POST /v1/barnabas/copy":                        phraseWith("copy schemas into %s", "source", " from %s"),
}

// phrase has the subject in place of %s, if it has that.
func phrase(format string) sentence {
	return func(_ *Event, subject string) string { return strings.Replace(format, "%s", subject, 1) }
}

// phraseWith appends a value, if the change has it.
func phraseWith(format, name, suffix string) sentence {
	return func(e *Event, subject string) string {
		if value := e.value(name); value != "" {
			return fmt.Sprintf(format+suffix, subject, word(strings.TrimPrefix(value, "User:")))
		}
		return fmt.Sprintf(format, subject)
	}
}

// phraseIf appends a text, if the change has a flag.
func phraseIf(format, flag, suffix string) sentence {
	return func(e *Event, subject string) string {
		if e.value(flag) == "true" {
			return fmt.Sprintf(format, subject) + suffix
		}
		return fmt.Sprintf(format, subject)
	}
}

// phraseOrAll is for a command that applies to all if it names no topic.
func phraseOrAll(format, all string) sentence {
	return func(e *Event, subject string) string {
		if e.Resource.Name == "" {
			subject = all
		}
		return fmt.Sprintf(format, subject)
	}
}

func removeMembers(e *Event, group string) string {
	return fmt.Sprintf("remove %s from %s", prose.Count(len(e.valuesBelow("member.")), "member"), group)
}

func stopReplicas(e *Event, topic string) string {
	verb := "stop"
	if slices.ContainsFunc(e.valuesBelow("replica."), func(v eventreq.Value) bool { return v.New == "delete" }) {
		verb = "delete"
	}
	return fmt.Sprintf("%s a broker's replicas of %s, as the controller does", verb, topic)
}

func endTransaction(e *Event, topic string) string {
	if len(e.valuesBelow("commit.")) > 0 {
		return "commit a transaction in " + topic
	}
	return "abort a transaction in " + topic
}

func deleteVersion(e *Event, subject string) string {
	return phraseIf("delete %s", "permanent", " permanently")(e, fmt.Sprintf("version %s of %s", word(e.value("version")), subject))
}
