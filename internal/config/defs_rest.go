package config

// The properties of the REST proxy.
var restDefinitions = []Definition{
	def("rest.allowed.hosts", TypeList, "", anything, Low, ReadOnly,
		"Further host names that senders use for the REST proxy.").ours(),
	def("rest.bootstrap.servers", TypeString, "", anything, Low, ReadOnly,
		"The brokers that the REST proxy connects to; empty picks this broker's listener with the protocol of rest.command.config.").ours(),
	def("rest.command.config", TypeString, "", anything, Medium, ReadOnly,
		"A client properties file with the REST proxy's own credentials; it never uses the broker's.").ours(),
	def("rest.listen", TypeString, "", anything, Medium, ReadOnly,
		"The HOST:PORT of the REST proxy, which produces records from HTTP requests; empty disables it.").ours(),
	def("rest.login", TypeBoolean, "false", anything, Medium, ReadOnly,
		"Whether the REST proxy writes as the Kafka user in each request's Basic credentials, over the protocol and mechanism of rest.command.config.").ours(),
	def("rest.tls.cert.file", TypeString, "", anything, Medium, ReadOnly,
		"A PEM certificate chain with which the REST proxy serves HTTPS; required beyond loopback.").ours(),
	def("rest.tls.key.file", TypeString, "", anything, Medium, ReadOnly,
		"The PEM private key of rest.tls.cert.file, if that is a separate file.").ours(),
	def("rest.token.file", TypeString, "", anything, Medium, ReadOnly,
		"A file with the REST proxy's access token; without rest.login, required if the proxy holds credentials or is reachable from other hosts.").ours(),
}
