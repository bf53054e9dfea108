package znode

const (
	// Revocations is our own znode. Each sequential child says that a user's earlier passwords and
	// delegation tokens are revoked. Its data is the bare user name.
	Revocations = "/barnabas_revocations"
	// RevocationPrefix begins the name of each child.
	RevocationPrefix = "revocation_"
)
