package api

import "barnabas/internal/security/acl"

var _ = register(API{
	Key: 55, Name: "DescribeQuorum", Min: 0, Max: 2, MaxFrame: 64 << 10, Expansion: 24,
	Versions: []string{
		"leader, voters and their progress (KIP-595); listed only with `process.roles`",
		"times of the last contact (KIP-836)",
		"directory ids, endpoints and error messages (KIP-853)",
	},
	Access: onCluster(acl.Describe, denyQuorum),
	Handle: handleQuorum,
})
