package zkshell

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"

	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// The limits of a subtree are in quotaRoot/PATH/zookeeper_limits, and its usage in
// zookeeper_stats (org.apache.zookeeper.Quotas).
const (
	quotaRoot  = "/zookeeper/quota"
	limitsNode = "/zookeeper_limits"
	statsNode  = "/zookeeper_stats"
)

// limitOf maps the options of setquota and delquota to limit names.
var limitOf = map[string]string{"n": "count", "b": "bytes", "N": "countHardLimit", "B": "byteHardLimit"}

// readLimits reads a node's limits and usage, or nil if it has no quota.
func (s *shell) readLimits(of string) (limit, has znode.StatsTrack, err error) {
	ctx := s.call.Context
	data, _, err := s.zk.Get(ctx, quotaRoot+of+limitsNode)
	if errors.Is(err, jute.ErrNoNode) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	stat, _, err := s.zk.Get(ctx, quotaRoot+of+statsNode)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return nil, nil, err
	}
	return limits(data), limits(stat), nil
}

// limits parses a quota node. Malformed data sets no limit.
func limits(data []byte) znode.StatsTrack {
	t, ok := znode.ParseStatsTrack(data)
	if !ok {
		t = znode.StatsTrack{}
	}
	t["count"], t["bytes"] = t.Get("count"), t.Get("bytes")
	return t
}

func (s *shell) listQuota(_ map[string]string, args []string) error {
	of := args[0]
	fmt.Fprintln(s.call.Err, "absolute path is "+quotaRoot+of+limitsNode)
	limit, has, err := s.readLimits(of)
	switch {
	case err != nil && zookeeper.ValidatePath(of) == nil:
		return err
	case s.call.JSON:
		return s.call.PrintJSON(map[string]any{"path": of, "quota": limit, "stat": has})
	case limit == nil:
		fmt.Fprintf(s.call.Err, "quota for %s does not exist.\n", of)
		return nil
	}
	s.print(fmt.Sprintf("Output quota for %s %v", of, limit))
	s.print(fmt.Sprintf("Output stat for %s %v", of, has))
	return nil
}

func (s *shell) setQuota(flags map[string]string, args []string) error {
	of := args[0]
	name, value := "", int64(0)
	for flag, text := range flags { // there is one at most
		n, err := strconv.ParseInt(text, 10, 64)
		name, value = limitOf[flag], n
		switch bytes := flag == "b" || flag == "B"; {
		case err != nil:
			return s.warn(fmt.Sprintf("-%s takes a whole number, not %q.", flag, text))
		case !bytes && n < 1:
			return s.warn("A limit of znodes must be at least 1.")
		case bytes && n < 0:
			return s.warn("A limit of bytes must not be negative.")
		}
	}

	switch {
	case name == "":
		return misuse("setquota", "The limit is missing.")
	case strings.HasPrefix(of, quotaRoot):
		return s.warn(quotaRoot + " holds the quotas, and cannot have one.")
	}

	if _, exists, err := s.zk.Exists(s.call.Context, of); err != nil {
		return err
	} else if !exists {
		return cli.Errorf("%s does not exist.", of)
	}
	if of == "/" {
		return cli.Errorf("The root cannot have a quota.")
	}

	limit, has, err := s.readLimits(of)
	if err != nil {
		return err
	}
	if limit == nil {
		return s.newQuota(of, name, value)
	}

	limit[name] = value
	if _, err := s.zk.Set(s.call.Context, quotaRoot+of+limitsNode, []byte(limit.String()), zookeeper.AnyVersion); err != nil {
		return err
	}
	s.warnOfQuota(limit, has)
	return nil
}

// warn prints an error after which ZooKeeper's own shell exits with 0.
func (s *shell) warn(what string) error {
	fmt.Fprintln(s.call.Err, what)
	return s.call.Fail(cli.ErrReported)
}

// newQuota creates a node's quota, unless an ancestor or descendant has one.
func (s *shell) newQuota(of, name string, value int64) error {
	ctx := s.call.Context
	for above := path.Dir(of); above != "/"; above = path.Dir(above) {
		if _, exists, err := s.zk.Exists(ctx, quotaRoot+above+limitsNode); err != nil {
			return err
		} else if exists {
			return cli.Errorf("Quotas cannot nest: %s is below %s, which has one.", of, above)
		}
	}

	below := ""
	err := s.walk(quotaRoot+of, func(node string) error {
		if at, ok := strings.CutSuffix(node, limitsNode); ok && below == "" {
			below = strings.TrimPrefix(at, quotaRoot)
		}
		return nil
	})
	switch {
	case err != nil && !errors.Is(err, jute.ErrNoNode):
		return err
	case below != "":
		return cli.Errorf("Quotas cannot nest: %s is above %s, which has one.", of, below)
	}

	if err := s.zk.EnsurePaths(ctx, quotaRoot+of); err != nil {
		return err
	}
	limit := znode.StatsTrack{"count": -1, "bytes": -1, "countHardLimit": -1, "byteHardLimit": -1}
	limit[name] = value
	if _, _, err := s.zk.Create(ctx, quotaRoot+of+limitsNode, []byte(limit.String()), zookeeper.Persistent); err != nil {
		return err
	}
	none := znode.StatsTrack{"count": 0, "bytes": 0} // the server counts
	if _, _, err := s.zk.Create(ctx, quotaRoot+of+statsNode, []byte(none.String()), zookeeper.Persistent); err != nil {
		return err
	}

	_, has, err := s.readLimits(of)
	s.warnOfQuota(limit, has)
	return err
}

// warnOfQuota warns of limits that are reached already.
func (s *shell) warnOfQuota(limit, has znode.StatsTrack) {
	for _, kind := range []struct{ unit, soft, hard string }{{"count", "count", "countHardLimit"}, {"bytes", "bytes", "byteHardLimit"}} {
		for _, name := range []string{kind.soft, kind.hard} {
			if n := limit.Get(name); n >= 0 && n < has[kind.unit] {
				s.print(fmt.Sprintf("[Warning]: the %s quota you create is less than the existing %s:%d", kind.unit, kind.unit, has[kind.unit]))
				break
			}
		}
	}
}

func (s *shell) delQuota(flags map[string]string, args []string) error {
	ctx, of := s.call.Context, args[0]
	limit, _, err := s.readLimits(of)
	switch {
	case err != nil && zookeeper.ValidatePath(of) == nil:
		return err
	case limit == nil:
		s.print("Quota does not exist for " + of)
		return nil
	}
	for flag := range flags {
		limit[limitOf[flag]] = -1
		_, err := s.zk.Set(ctx, quotaRoot+of+limitsNode, []byte(limit.String()), zookeeper.AnyVersion)
		return err
	}
	for _, node := range []string{limitsNode, statsNode} {
		if err := s.zk.Delete(ctx, quotaRoot+of+node, zookeeper.AnyVersion); err != nil && !errors.Is(err, jute.ErrNoNode) {
			return err
		}
	}
	return s.trimQuota(ctx, of)
}

// trimQuota deletes the nodes of a path under quotaRoot that have nothing below.
func (s *shell) trimQuota(ctx context.Context, of string) error {
	for ; of != "/"; of = path.Dir(of) {
		switch err := s.zk.Delete(ctx, quotaRoot+of, zookeeper.AnyVersion); {
		case errors.Is(err, jute.ErrNotEmpty):
			return nil
		case err != nil && !errors.Is(err, jute.ErrNoNode):
			return err
		}
	}
	return nil
}
