package cluster

import (
	"errors"
	"fmt"
	"path/filepath"

	"barnabas/internal/config"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
)

// runOfflineQuorum inspects or recovers the directory of a stopped voter.
func runOfflineQuorum(c *cli.Call, action string) error {
	dir := c.Args.Text("dir")
	if dir == "" || c.Args.Count("bootstrap-server", "bootstrap-controller") > 0 {
		return cli.Usage("%s works on the files of a stopped voter: it needs --dir, and takes no bootstrap address", action)
	}
	if inner := filepath.Join(dir, config.KeeperSubdirectory); quorum.IsDir(vfs.OS, inner) {
		dir = inner
	} else if !quorum.IsDir(vfs.OS, dir) {
		return fmt.Errorf("%s holds no voter's data: it is empty, or not the keeper.dir that check-config prints", dir)
	}

	stored, err := quorum.Inspect(vfs.OS, dir)
	if errors.Is(err, keeper.ErrLocked) {
		return fmt.Errorf("%w; stop the node first", err)
	} else if err != nil {
		return err
	}
	recovering := action == "recover" && !c.Args.Has("dry-run")
	if !recovering {
		return printStored(c, stored, false)
	}

	if c.Keyboard == nil && !c.Args.Has("yes") {
		return errors.New("recover discards the other voters and may lose committed changes; add --yes to confirm")
	}
	if err := c.Confirm(fmt.Sprintf("Node %d will be the sole voter of a new quorum. Changes that only the other voters have are lost.", stored.NodeID)); err != nil {
		return err
	}

	if stored, err = quorum.Recover(vfs.OS, dir); err != nil {
		return err
	}
	return printStored(c, stored, true)
}

func printStored(c *cli.Call, s quorum.Stored, recovered bool) error {
	if c.JSON {
		return c.PrintJSON(map[string]any{"nodeId": s.NodeID, "quorumId": s.QuorumID, "term": s.Term, "index": s.Index, "zxid": s.Zxid,
			"znodes": s.Znodes, "voters": s.Voters, "corrupt": s.Corrupt, "recovered": recovered})
	}
	if recovered {
		c.Printf("Recovered from:\n")
	}
	c.Printf("NodeId:   %d\nQuorumId: %s\nTerm:     %d\nIndex:    %d\nZxid:     0x%x\nZnodes:   %d\nVoters:   %s\n",
		s.NodeID, s.QuorumID, s.Term, s.Index, s.Zxid, s.Znodes, cli.JoinInts(s.Voters, ","))
	if s.Corrupt != "" {
		c.Printf("Corrupt:  %s\n", s.Corrupt)
	}
	if recovered {
		c.Printf("Node %d is now the sole voter, and serves once a majority of the listed voters has joined it. "+
			"Unless this is a drill, remove keeper.dir of every other voter. "+
			"Then start the nodes as docs/recover/lost-majority.md describes.\n", s.NodeID)
	}
	return nil
}
