package api

import (
	"slices"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file builds the responses to requests that onCluster denies. Each API
// carries the error in different fields.

const clusterDenied = int16(wire.ClusterAuthorizationFailed)

func clusterDeniedMessage() *string { return text(explain(wire.ClusterAuthorizationFailed)) }

func denyLeaderAndISR(in *kmsg.LeaderAndISRRequest) kmsg.Response {
	r := &kmsg.LeaderAndISRResponse{ErrorCode: clusterDenied}
	for _, p := range in.PartitionStates {
		r.Partitions = append(r.Partitions, kmsg.LeaderAndISRResponseTopicPartition{Topic: p.Topic, Partition: p.Partition, ErrorCode: clusterDenied})
	}
	for _, t := range in.TopicStates {
		if len(t.Topic) > topicname.MaxLength {
			continue // the response repeats the name for each partition
		}
		topic := kmsg.LeaderAndISRResponseTopic{TopicID: t.TopicID}
		for _, p := range t.PartitionStates {
			topic.Partitions = append(topic.Partitions, kmsg.LeaderAndISRResponseTopicPartition{Topic: t.Topic, Partition: p.Partition, ErrorCode: clusterDenied})
		}
		r.Topics, r.Partitions = append(r.Topics, topic), append(r.Partitions, topic.Partitions...)
	}
	return r
}

func denyStopReplica(in *kmsg.StopReplicaRequest) kmsg.Response {
	r := &kmsg.StopReplicaResponse{ErrorCode: clusterDenied}
	for _, t := range in.Topics {
		if len(t.Topic) > topicname.MaxLength {
			continue // the response repeats the name for each partition
		}
		partitions := t.Partitions
		if in.Version == 0 {
			partitions = []int32{t.Partition}
		}
		for _, p := range t.PartitionStates {
			partitions = append(partitions, p.Partition)
		}
		for _, p := range partitions {
			r.Partitions = append(r.Partitions, kmsg.StopReplicaResponsePartition{Topic: t.Topic, Partition: p, ErrorCode: clusterDenied})
		}
	}
	return r
}

func denyUpdateMetadata(*kmsg.UpdateMetadataRequest) kmsg.Response {
	return &kmsg.UpdateMetadataResponse{ErrorCode: clusterDenied}
}

func denyControlledShutdown(*kmsg.ControlledShutdownRequest) kmsg.Response {
	return &kmsg.ControlledShutdownResponse{ErrorCode: clusterDenied}
}

func denyAlterPartition(*kmsg.AlterPartitionRequest) kmsg.Response {
	return &kmsg.AlterPartitionResponse{ErrorCode: clusterDenied}
}

func denyAllocateProducerIDs(*kmsg.AllocateProducerIDsRequest) kmsg.Response {
	return &kmsg.AllocateProducerIDsResponse{ErrorCode: clusterDenied}
}

func denyDescribeACLs(*kmsg.DescribeACLsRequest) kmsg.Response {
	return &kmsg.DescribeACLsResponse{ErrorCode: clusterDenied, ErrorMessage: clusterDeniedMessage()}
}

func denyCreateACLs(in *kmsg.CreateACLsRequest) kmsg.Response {
	result := []kmsg.CreateACLsResponseResult{{ErrorCode: clusterDenied, ErrorMessage: clusterDeniedMessage()}}
	return &kmsg.CreateACLsResponse{Results: slices.Repeat(result, len(in.Creations))}
}

func denyDeleteACLs(in *kmsg.DeleteACLsRequest) kmsg.Response {
	result := []kmsg.DeleteACLsResponseResult{{ErrorCode: clusterDenied, ErrorMessage: clusterDeniedMessage()}}
	return &kmsg.DeleteACLsResponse{Results: slices.Repeat(result, len(in.Filters))}
}

func denyAlterReplicaLogDirs(in *kmsg.AlterReplicaLogDirsRequest) kmsg.Response {
	r := kmsg.NewPtrAlterReplicaLogDirsResponse()
	for _, d := range in.Dirs {
		for _, t := range d.Topics {
			topic := kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: p, ErrorCode: clusterDenied})
			}
			r.Topics = append(r.Topics, topic)
		}
	}
	return r
}

// denyDescribeLogDirs is an empty response before version 3.
func denyDescribeLogDirs(*kmsg.DescribeLogDirsRequest) kmsg.Response {
	return &kmsg.DescribeLogDirsResponse{ErrorCode: clusterDenied}
}

func denyElectLeaders(in *kmsg.ElectLeadersRequest) kmsg.Response {
	r := &kmsg.ElectLeadersResponse{ErrorCode: clusterDenied}
	for _, t := range in.Topics {
		topic := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: p, ErrorCode: clusterDenied})
		}
		r.Topics = append(r.Topics, topic)
	}
	return r
}

func denyAlterPartitionReassignments(in *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
	r := &kmsg.AlterPartitionAssignmentsResponse{
		ErrorCode: clusterDenied, ErrorMessage: clusterDeniedMessage(), AllowReplicationFactorChange: in.AllowReplicationFactorChange,
	}
	for _, t := range in.Topics {
		topic := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{
				Partition: p.Partition, ErrorCode: clusterDenied, ErrorMessage: r.ErrorMessage})
		}
		r.Topics = append(r.Topics, topic)
	}
	return r
}

func denyListPartitionReassignments(in *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	r := &kmsg.ListPartitionReassignmentsResponse{ErrorCode: clusterDenied, ErrorMessage: clusterDeniedMessage()}
	for _, t := range in.Topics {
		topic := kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{Partition: p})
		}
		r.Topics = append(r.Topics, topic)
	}
	return r
}

func denyDescribeClientQuotas(*kmsg.DescribeClientQuotasRequest) kmsg.Response {
	return &kmsg.DescribeClientQuotasResponse{ErrorCode: clusterDenied}
}

func denyAlterClientQuotas(in *kmsg.AlterClientQuotasRequest) kmsg.Response {
	r := kmsg.NewPtrAlterClientQuotasResponse()
	denied := reject(wire.ClusterAuthorizationFailed, explain(wire.ClusterAuthorizationFailed))
	for _, e := range in.Entries {
		r.Entries = append(r.Entries, quotaResult(entityOf(e.Entity), denied))
	}
	return r
}

func denyDescribeUserSCRAMCredentials(in *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	result := []kmsg.DescribeUserSCRAMCredentialsResponseResult{{ErrorCode: clusterDenied}}
	return &kmsg.DescribeUserSCRAMCredentialsResponse{ErrorCode: clusterDenied, Results: slices.Repeat(result, len(in.Users))}
}

func denyAlterUserSCRAMCredentials(in *kmsg.AlterUserSCRAMCredentialsRequest) kmsg.Response {
	r := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for _, user := range alteredUsers(in) {
		r.Results = append(r.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: user, ErrorCode: clusterDenied})
	}
	return r
}

func denyUpdateFeatures(*kmsg.UpdateFeaturesRequest) kmsg.Response {
	return &kmsg.UpdateFeaturesResponse{ErrorCode: clusterDenied, ErrorMessage: clusterDeniedMessage()}
}
