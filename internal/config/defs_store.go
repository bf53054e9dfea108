package config

// storeDefinitions returns the properties of an object store, which package bucket parses.
func storeDefinitions(prefix string) []Definition {
	property := func(name string, t Type, doc string) Definition {
		return def(prefix+name, t, null, anything, Medium, ReadOnly, doc).ours()
	}
	return []Definition{
		property("key.prefix", TypeString, "What precedes the key of every object, such as prod/."),
		property("storage.root", TypeString, "An existing directory that all brokers share, instead of a bucket."),
		property("storage.s3.bucket.name", TypeString, "An existing S3 bucket."),
		property("storage.s3.region", TypeString, "The region of the bucket."),
		property("storage.s3.endpoint.url", TypeString, "The URL of an S3 server other than Amazon's."),
		property("storage.s3.path.style.access.enabled", TypeString,
			"true puts the bucket in a URL's path, false in its host; unset chooses by the endpoint."),
		property("storage.aws.access.key.id", TypePassword, "The id of the bucket's access key."),
		property("storage.aws.secret.access.key", TypePassword, "The secret of the bucket's access key."),
		property("storage.aws.credentials.provider.class", TypeString,
			"Instead of an access key: EnvironmentVariableCredentialsProvider, or "+
				"InstanceProfileCredentialsProvider for the role of the pod, task or instance."),
	}
}
