// Package configs implements the command that shows and changes the configs of topics, groups and
// brokers, and the quotas and credentials of clients. Its errors and previews hide secrets.
package configs
