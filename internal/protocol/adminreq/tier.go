package adminreq

import "barnabas/internal/protocol/command"

// TieredSizesCommand returns a []TieredSize. DescribeLogDirs has only the local part of a log.
const TieredSizesCommand = "tier.sizes"

var _ = command.Define[[]string](command.Spec{
	Name: TieredSizesCommand, Access: command.Describe,
	Summary: "Returns the sizes, across both tiers, of the tiered partitions that a broker leads in some topics.",
})

// TieredSize is the size of a tiered partition.
type TieredSize struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Bytes     int64  `json:"bytes"` // -1 if the store does not say
}
