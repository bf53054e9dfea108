package znode

import "barnabas/internal/protocol/wire"

const (
	// ISRChanges is the parent of the notifications that tell the controller that a leader
	// below 2.7-IV2 wrote partition states.
	ISRChanges = "/isr_change_notification"
	// ISRChangePrefix begins the name of each notification.
	ISRChangePrefix = "isr_change_"
)

// EncodeISRChange writes the data of a notification, version 1.
func EncodeISRChange(list []wire.TopicPartition) []byte { return encodeTopicPartitions(list) }

// DecodeISRChange reads the data of a notification.
func DecodeISRChange(data []byte) ([]wire.TopicPartition, error) {
	return decodeTopicPartitions("ISR change", data)
}
