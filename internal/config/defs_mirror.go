package config

// mirrorDefinitions are the properties of links between clusters.
var mirrorDefinitions = []Definition{
	def("mirror.cut.interval.ms", TypeLong, "2000", between(0, 86400000), Medium, ClusterWide,
		"How often this cluster takes a consistent cut for the clusters that mirror it. If it is not set, the cluster takes cuts only while a link asks for them. 0 takes none.").ours(),
	def("mirror.aws.role.enable", TypeBoolean, "false", anything, Low, ReadOnly,
		"Lets a link without keys log in to Amazon MSK with this broker's own AWS credentials.").ours(),
}
