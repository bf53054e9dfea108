package preflight

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
	"barnabas/internal/zk/znode"
)

// This file checks the configuration with which a broker will leave an external ZooKeeper, while
// the broker still runs on its current one.

// changedByMove are the properties whose change needs no remark, or has a check of its own.
var changedByMove = []string{
	"process.roles", "node.id", "broker.id", "broker.id.generation.enable", "reserved.broker.max.id", "zookeeper.connect",
	"controller.listener.names", "controller.quorum.voters", "controller.quorum.bootstrap.servers", "sasl.mechanism.controller.protocol",
	"listeners", "advertised.listeners", "listener.security.protocol.map", "log.dir", "log.dirs", "metadata.log.dir",
}

// CheckMove compares the configuration with the broker's current one, which CheckCluster then uses
// to reach the cluster. The report must have been loaded with BeforeImport.
func (r *Report) CheckMove(ctx context.Context, currentFile string) {
	current := Load(Input{File: currentFile})
	r.Errors.addError("--replaces", current.Err())
	if len(r.Errors) > 0 {
		return
	}
	if current.Config.EmbeddedKeeper() || !r.Config.EmbeddedKeeper() {
		r.Errors.addf("--replaces", "%s must have zookeeper.connect, and the new configuration process.roles in its place", currentFile)
		return
	}
	if r.Config.ControllerOnly() {
		r.Errors.addf("process.roles", "the node would no longer be a broker, and its partitions would stay offline: add the role broker")
		return
	}
	r.current = current.Config
	r.checkSameData()
	r.checkSameAccess()
	r.checkVoters(ctx)
	r.noteChangedValues()
}

func (r *Report) checkSameData() {
	for _, dir := range r.current.LogDirs() {
		if !slices.ContainsFunc(r.Config.LogDirs(), func(other string) bool { return samePath(dir, other) }) {
			r.Errors.addf("log.dirs", "%s is missing, so the broker would start without those partitions", dir)
		}
	}
	if r.identity.ClusterID == "" {
		r.Errors.addf("log.dirs", "no meta.properties found: run this check on the broker's machine, as its user and in its directory")
	}
	if dir := r.Config.String("keeper.dir"); quorum.IsDir(vfs.OS, dir) {
		r.Errors.addf("keeper.dir", "%s holds the metadata of a quorum, which the node would use in place of the import. "+
			"If it is left from an earlier attempt, move it away", dir)
	}
}

func samePath(a, b string) bool {
	a, errA := filepath.Abs(a)
	b, errB := filepath.Abs(b)
	return errA == nil && errB == nil && a == b
}

func (r *Report) checkSameAccess() {
	c := r.Config
	if r.current.HasAuthorizer() && !c.HasAuthorizer() {
		r.Errors.addf("authorizer.class.name", "it is missing, so the cluster's ACLs would no longer be enforced")
	}
	const secret = "password.encoder.secret"
	if r.current.Has(secret) && r.current.String(secret) != c.String(secret) {
		r.Errors.addf(secret, "it differs from the current one, which has encrypted the stored passwords")
	}
	for _, l := range r.current.AdvertisedListeners() {
		if !slices.Contains(c.AdvertisedListeners(), l) {
			r.Warnings.addf("advertised.listeners", "clients would no longer find %s with the protocol %s", l, l.Protocol)
		}
	}
}

// checkVoters finds what would let the node start, but keep the quorum from forming.
func (r *Report) checkVoters(ctx context.Context) {
	c := r.Config
	if c.OwnsKeeper() {
		return
	}
	if err := voters.CheckAdmission(c); err != nil {
		r.Errors.addf("", "the other nodes could not join this one: %v", err)
	}
	q := c.Quorum()
	resolving, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	for _, address := range q.Addresses() {
		host, _, _ := net.SplitHostPort(address) // the configuration has been validated
		if _, err := net.DefaultResolver.LookupHost(resolving, host); err != nil {
			r.Errors.addf("", "the voter at %s cannot be found: %v", address, err)
		}
	}
	_, listedPort, _ := net.SplitHostPort(q.Advertised) // empty if only bootstrap addresses are listed
	for _, l := range q.Listeners {
		if l.Name == q.ListenerName && listedPort != "" && listedPort != strconv.Itoa(l.Port) {
			r.Errors.addf("", "the other nodes would connect to %s, but this node listens on %s", q.Advertised, l)
		}
		// Unlike the broker's other ports, this one must be free already.
		socket, err := net.Listen("tcp", l.Address())
		if errors.Is(err, syscall.EADDRINUSE) {
			r.Errors.addf("listeners", "the port of %s is in use", l)
		} else if err == nil {
			_ = socket.Close() // it accepted nothing
		}
	}
}

// noteChangedValues names each property whose value changes although the new configuration does not
// set it: its default differs, it is ignored, or its line was lost.
func (r *Report) noteChangedValues() {
	// Describe lists this one only where it is on.
	before := map[string]*string{"log.flush.transactions": new("false")}
	for _, entry := range r.current.Describe(nil) {
		before[entry.Name] = entry.Value
	}
	for _, entry := range r.Config.Describe(nil) {
		key, was := entry.Name, before[entry.Name]
		if was == nil || !entry.IsDefault() || slices.Contains(changedByMove, key) {
			continue
		}
		now := "none"
		if entry.Value != nil {
			now = *entry.Value
		}
		wasUnused := strings.HasPrefix(key, "group.share.") && !r.current.Shares()
		if now == *was || wasUnused {
			continue
		}
		remedy := fmt.Sprintf("to keep it, set %s=%s", key, *was)
		if r.Config.KRaft() && (key == protocolKey || key == "zookeeper.set.acl") {
			remedy = "a quorum ignores this property"
		}
		r.Warnings = append(r.Warnings, Finding{Key: key, Message: fmt.Sprintf("%s changes from %s to %s; %s", key, *was, now, remedy)})
	}
}

// checkMovingCluster compares the configuration after a move with the live cluster.
func (in *inspection) checkMovingCluster(ctx context.Context) error {
	if in.next == nil {
		return nil
	}
	if in.next.OwnsKeeper() && len(in.brokers) > 1 {
		in.Warnings.addf("", "this node would be the only voter: all other brokers need process.roles=broker, and the same list of voters")
		in.Errors.addError("", voters.CheckAdmission(in.next))
	}
	in.checkEarlierImport()
	if err := in.noteTransactionVersion(ctx); err != nil {
		return err
	}
	groups, _, err := in.zk.Children(ctx, in.chroot+znode.Consumers)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return fmt.Errorf("listing %s in ZooKeeper: %w", znode.Consumers, err)
	}
	warnings := tally{}
	for _, group := range groups {
		warnings.add("groups in ZooKeeper, whose consumers must be stopped and then connect to the voters' keeper.listen", group)
	}
	warnings.report(&in.Warnings)
	return nil
}

// noteTransactionVersion names the one changed default that is no property.
func (in *inspection) noteTransactionVersion(ctx context.Context) error {
	const feature = "transaction.version"
	data, err := in.read(ctx, znode.FeatureLevelsPath)
	if err != nil {
		return err
	}
	var levels map[string]int16
	if len(data[0]) > 0 {
		levels, err = znode.DecodeFeatureLevels(data[0])
		if err != nil {
			return err
		}
	}
	if _, stored := levels[feature]; !stored {
		in.Warnings.addf("", "transactions v2 turn on; to keep them off, run barnabas features disable --feature %s before the stop", feature)
	}
	return nil
}

// checkEarlierImport rejects a store that exists while brokers still run on ZooKeeper.
func (in *inspection) checkEarlierImport() {
	if len(in.brokers) == 0 {
		return
	}
	dir := in.next.String("keeper.dir")
	st, _, err := keeper.ReadStore(vfs.OS, dir, "", slog.New(slog.DiscardHandler))
	if err == nil && st != nil {
		in.Errors.addf("keeper.dir", "%s holds metadata that is older than the running cluster's, and brokers could delete records on it. "+
			"If it is left from an earlier attempt, move it away", dir)
	}
}

// inspectBeforeMove reads the cluster with the broker's current configuration.
func (r *Report) inspectBeforeMove(ctx context.Context) error {
	r.next = r.Config
	r.Config = r.current
	defer func() { r.Config = r.next }()
	return r.inspect(ctx)
}
