package main

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/security/zkauth"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/keeper"
)

// ensembleFlags make "barnabas zookeeper" a member of a quorum.
type ensembleFlags struct {
	id                               int
	voters, listen, observer, logDir string
}

func readEnsemble(a *cli.Args) (*ensembleFlags, error) {
	if a.Has("id") != a.Has("voters") {
		return nil, cli.Terse("A member of an ensemble needs both --id and --voters. See barnabas zookeeper --help.")
	}
	id, _, err := a.Integer("id", 32)
	return &ensembleFlags{int(id), a.Text("voters"), a.Text("peer-listen"), a.Text("observer"), a.Text("apache-log-dir")}, err
}

// open starts a standalone server or a member. failed may be nil.
func (f *ensembleFlags) open(o keeper.Options, system zkauth.Properties) (server voters.Server, failed <-chan error, err error) {
	if f.voters == "" {
		if f.listen+f.observer+f.logDir != "" {
			return nil, nil, errors.New("--peer-listen, --observer and --apache-log-dir need --voters")
		}
		standalone, err := keeper.Open(o)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", o.Dir, err)
		}
		return standalone, nil, nil
	}
	c, err := f.config(system)
	if err != nil {
		return nil, nil, err
	}
	if !c.Authenticates(c.Quorum().Listeners[0]) && (len(o.Auth.RequiredSchemes) > 0 || o.Auth.Passwords != nil) {
		o.Logger.Warn("the peer port has no authentication, and whoever reaches it bypasses all ACLs; set sslQuorum")
	}
	o.FS = vfs.OS
	s, err := voters.Open(voters.Options{Config: c, Keeper: o, Observer: f.observer != "", ApacheLogDir: f.logDir,
		MaxConnections: admission.DescriptorLimit() / 2, Listen: net.Listen, Dial: peer.DialTCP, Logger: o.Logger})
	if err != nil {
		return nil, nil, err
	}
	return member{s.Local(), s}, s.Failed(), nil
}

// member closes the peer port together with the server.
type member struct {
	voters.Server
	service *voters.Service
}

func (m member) Close() error { return m.service.Close() }

// config describes the server as a KRaft node with the role controller.
func (f *ensembleFlags) config(system zkauth.Properties) (*config.Broker, error) {
	protocol, properties, err := zkauth.PeerProperties(system)
	if err != nil {
		return nil, err
	}
	id, all := strconv.Itoa(f.id), strings.Split(f.voters, ",")
	own, listed := f.observer, slices.IndexFunc(all, func(v string) bool { return strings.HasPrefix(v, id+"@") })
	if (listed >= 0) == (own != "") {
		return nil, fmt.Errorf("server %d must either be in --voters or have --observer", f.id)
	} else if listed >= 0 {
		own = strings.TrimPrefix(all[listed], id+"@")
	}
	if f.listen == "" {
		f.listen = own
	}
	maps.Copy(properties, map[string]string{
		"process.roles": "controller", "node.id": id, "controller.quorum.voters": f.voters, "controller.listener.names": "PEER",
		"listeners": "PEER://" + f.listen, "advertised.listeners": "PEER://" + own, "listener.security.protocol.map": "PEER:" + protocol,
	})
	c, err := config.NewBroker(properties)
	if err != nil {
		return nil, fmt.Errorf("the ensemble's addresses (server.N): %w", err)
	}
	return c, nil
}
