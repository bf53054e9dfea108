package config

// The properties of the continuous backup.
var backupDefinitions = append(storeDefinitions("backup."),
	def("backup.encryption.secret", TypePassword, null, anything, Medium, ReadOnly,
		"Encrypts the backup's records and metadata. Keep a copy elsewhere: a restore needs it.").ours(),
	def("backup.exclude.topics", TypeString, "", anything, Low, ReadOnly,
		"Comma-separated names or regular expressions of topics that are not backed up. _schemas always is.").ours(),
	def("backup.concurrent.uploads", TypeInt, "0", between(0, 256), Low, ReadOnly,
		"How many chunks of 8 MiB a broker uploads at once. 0 means two for each core, within an eighth of the memory limit, "+
			"and from 4 to 32.").ours(),
	def("backup.max.lag.ms", TypeLong, "300000", atLeast(1000), Medium, ReadOnly,
		"How old the newest restorable record may be. Three snapshots are taken in this time.").ours(),
	def("backup.retention.ms", TypeLong, "604800000", atLeast(1000), Medium, ReadOnly,
		"How long snapshots, deleted topics and removed records stay restorable.").ours(),
	def("backup.verify.bytes.per.day", TypeLong, "10737418240", atLeast(0), Low, ReadOnly,
		"How much of the backup the controller reads again each day, to find corrupt objects. 0 turns that off.").ours(),
)
