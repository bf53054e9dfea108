package admission

import "golang.org/x/sys/unix"

// Descriptors divides the open file limit, so that no port can take the
// descriptors of the logs or of another port.
type Descriptors struct {
	Limit       int
	Files       int // of the logs
	Keeper      int // connections of the embedded ZooKeeper, if there is one
	Connections int // of the Kafka listeners
}

// DescriptorLimit returns RLIMIT_NOFILE. Go has raised the soft limit to the hard one.
func DescriptorLimit() int {
	limit := unix.Rlimit{Cur: 1024}
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) // on failure, assume the usual limit
	return int(min(uint64(limit.Cur), 1<<30))
}

// ShareDescriptors divides limit. An eighth is reserved for outgoing connections
// (replication, the controller, ZooKeeper) and short-lived files. httpConnections is the sum of the
// shares of all HTTP ports.
func ShareDescriptors(limit int, keeper bool, httpConnections int) Descriptors {
	d := Descriptors{Limit: limit, Files: min(max(limit/2, 64), 65536)}
	left := max(limit-d.Files-max(limit/8, 48)-httpConnections, 16)
	if keeper {
		d.Keeper = left / 4
	}
	d.Connections = left - d.Keeper
	return d
}

// HTTPShare is the number of connections of each HTTP port but the REST proxy's.
func HTTPShare(limit int) int { return min(ProxyShare(limit), 128) }

// MaxProxyConnections is the largest [ProxyShare].
const MaxProxyConnections = 512

// ProxyShare is the number of connections of the REST proxy.
func ProxyShare(limit int) int { return min(max(limit/32, 8), MaxProxyConnections) }

// Bound returns max.connections, or Connections if that is lower.
func (d Descriptors) Bound(maxConnections int) int {
	if maxConnections == 0 {
		return d.Connections
	}
	return min(maxConnections, d.Connections)
}
