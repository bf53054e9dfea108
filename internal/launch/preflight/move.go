package preflight

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
	"barnabas/internal/zk/znode"
)

// This file checks the configuration with which a broker will leave an external ZooKeeper, while
// the broker still runs on its current one.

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
	for _, principal := range r.current.SuperUsers() {
		if !slices.Contains(c.SuperUsers(), principal) {
			r.Warnings.addf("super.users", "%s is missing, and would keep only what its ACLs allow", principal)
		}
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
		in.Warnings.addf("", "transactions v2 turn on; to keep them off, run barnabas features disable --feature %s --bootstrap-server HOST:PORT before the stop", feature)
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
