package provision

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"barnabas/internal/sys/loopback"
)

// The ports of a node whose address has none. With another client port, all move by the same amount.
const (
	uiPort         = 8080
	registryPort   = 8081
	clientPort     = 9092
	controllerPort = 9093
	internalPort   = 9094
	externalPort   = 9095
	metricsPort    = 9404
)

// address is where clients reach a node.
type address struct {
	Host string `json:"host"`
	Port int    `json:"port"`
}

// node is one process of the cluster.
type node struct {
	ID int `json:"id"`
	address
	Voter bool `json:"voter"`
	// External is where clients outside the cluster's network reach externalPort.
	External address `json:"external,omitzero"`
}

// ports returns the standard ports that the node listens on, or would as a voter.
func (n node) ports() []int {
	ports := []int{uiPort, registryPort, clientPort, controllerPort, internalPort, metricsPort}
	if n.hasExternal() {
		ports = append(ports, externalPort)
	}
	return ports
}

func (n node) directory() string { return fmt.Sprint("node-", n.ID) }

// parseAddress reads HOST or HOST:PORT.
func parseAddress(text string) (address, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	if strings.Contains(text, "://") {
		return address{}, fmt.Errorf("%q is not a host name or an IP address: leave out the protocol", text)
	}
	a := address{Host: strings.Trim(text, "[]"), Port: clientPort}
	if host, port, err := net.SplitHostPort(text); err == nil {
		const lowest, highest = 1024 + clientPort - uiPort, 65535 + clientPort - metricsPort
		a.Host = host
		a.Port, err = strconv.Atoi(port)
		if err != nil || a.Port < lowest || a.Port > highest {
			return a, fmt.Errorf("the port of %q must be between %d and %d, because the node's other ports move with it", text, lowest, highest)
		}
	}
	ip, err := netip.ParseAddr(a.Host)
	switch {
	case err != nil && !isHostName(a.Host):
		return a, fmt.Errorf("%q is not a host name or an IP address", text)
	case err != nil:
	case ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != "":
		return a, fmt.Errorf("%q is not an address that clients and other nodes can connect to", text)
	default:
		a.Host = ip.Unmap().String()
	}
	return a, nil
}

func isHostName(host string) bool {
	const label = `[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9])?`
	mistypedIP := strings.Trim(host, "0123456789.") == ""
	return len(host) <= 253 && !mistypedIP && regexp.MustCompile(`^`+label+`(\.`+label+`)*$`).MatchString(host)
}

// String returns the address as --nodes takes it.
func (a address) String() string {
	if a.Port == clientPort {
		return a.Host
	}
	return a.hostPort()
}

func (a address) hostPort() string { return net.JoinHostPort(a.Host, strconv.Itoa(a.Port)) }

func (a address) isLoopback() bool {
	return loopback.IsHost(a.Host)
}

// moved returns this node's port in the place of a standard one.
func (a address) moved(port int) string { return strconv.Itoa(port + a.Port - clientPort) }

// at returns the host:port that others connect to.
func (a address) at(port int) string { return net.JoinHostPort(a.Host, a.moved(port)) }

// bind returns the host:port to listen on. That is every interface, since a machine's name often
// stands for an address that the machine itself lacks, or resolves to loopback there.
func (a address) bind(port int) string {
	if a.isLoopback() {
		return a.at(port)
	}
	return ":" + a.moved(port)
}

// local returns a host:port that only the node's own machine reaches.
func (a address) local(port int) string {
	if a.isLoopback() {
		return a.at(port)
	}
	return "127.0.0.1:" + a.moved(port)
}
