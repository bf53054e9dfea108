package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var quorumActions = []cli.Action{{
	Word: "describe", Summary: "Show the leader, the voters and their lag.",
	Options: []string{"status", "replication", "human-readable", "bootstrap-controller"},
	Examples: []string{
		"barnabas metadata-quorum describe --status",
		"barnabas metadata-quorum describe --replication --bootstrap-controller localhost:9093",
	},
	Effect: cli.Reads,
}, {
	Word: "add-controller", Summary: "Make a running controller a voter.",
	Details:  "Start the node first, with the role controller and the present voters. It joins the quorum as an observer.",
	Options:  []string{"controller-id", "dry-run", "bootstrap-controller"},
	Examples: []string{"barnabas metadata-quorum add-controller --controller-id 3 --profile prod"},
}, {
	Word: "remove-controller", Summary: "Remove a voter from the quorum.",
	Options:  []string{"controller-id", "controller-directory-id", "dry-run", "bootstrap-controller"},
	Examples: []string{"barnabas metadata-quorum remove-controller --controller-id 3 --profile prod"},
}, {
	Word: "inspect", Summary: "Show the term and the index in the directory of a stopped voter.",
	Details:  "It reads only files, and takes no cluster.",
	Options:  []string{"dir"},
	Examples: []string{"barnabas metadata-quorum inspect --dir /var/lib/barnabas/logs"},
	Effect:   cli.Reads, NoDefaultCluster: true,
}, {
	Word: "recover", Summary: "Make a stopped voter the sole voter of a new quorum.",
	Details: "Use it only after the permanent loss of a majority: changes that only the other voters have are lost. " +
		"Inspect every survivor, and recover the one with the highest term, then the highest index. " +
		"It works on files, and takes no cluster. See docs/recover/lost-majority.md.",
	Options: []string{"dir", "dry-run", "yes"},
	Examples: []string{
		"barnabas metadata-quorum recover --dir /var/lib/barnabas/logs --dry-run",
		"barnabas metadata-quorum recover --dir /var/lib/barnabas/logs --yes",
	},
	NoDefaultCluster: true,
}}

// MetadataQuorumCommand is kafka-metadata-quorum (org.apache.kafka.tools.MetadataQuorumCommand).
func MetadataQuorumCommand() *cli.Command {
	return &cli.Command{
		Name: "metadata-quorum", Script: "kafka-metadata-quorum", Short: "Describe the quorum of voters, change it, or recover it",
		Long:    "inspect and recover work on the directory of a stopped voter, and connect to nothing. See docs/operate/scaling/quorum.md.",
		Actions: quorumActions,
		Options: []cli.Option{
			cli.Bootstrap,
			{Name: "bootstrap-controller", Arg: "host:port", Text: "Connect to controller listeners in place of brokers. They respond without a quorum too."},
			{Name: "command-config", Arg: "file", Text: "Client properties. For add-controller they may also have the new voter's node.id."},
			{Name: "status", Text: "Print a summary of the quorum."},
			{Name: "replication", Text: "Print the progress of each member."},
			{Name: "human-readable", Text: "With --replication, print ages in place of timestamps."},
			{Name: "controller-id", Short: "i", Arg: "id", Text: "The node to add or remove."},
			{Name: "controller-directory-id", Short: "d", Arg: "id", Text: "Remove the node only if it has this directory id."},
			{Name: "dry-run", Text: cli.DryRun.Text},
			{Name: "dir", Arg: "directory", Text: "The voter's keeper.dir, or the directory that contains it.", Ours: true},
			{Name: "yes", Text: "Recover without asking.", Ours: true},
		},
		Run: runMetadataQuorum,
	}
}

// quorumTool is one run of the command against a cluster.
type quorumTool struct {
	*cli.Call
	props map[string]string
	node  *kgo.Broker // the first bootstrap address that responds
}

func checkQuorumOptions(a *cli.Args, action string) error {
	if !a.Has("bootstrap-controller") {
		if err := a.Require("bootstrap-server"); err != nil {
			return err
		}
	}
	if action == "describe" && a.Count("status", "replication") != 1 {
		return cli.Usage("describe needs either --status or --replication.")
	}
	return cmp.Or(a.Exclude("bootstrap-server", "bootstrap-controller"), a.Exclude("human-readable", "status"))
}

func runMetadataQuorum(c *cli.Call) error {
	chosen, err := c.WordAction()
	if err != nil {
		return err
	}
	a, action := c.Args, chosen.Word
	if action == "inspect" || action == "recover" {
		return runOfflineQuorum(c, action)
	}
	if err := checkQuorumOptions(a, action); err != nil {
		return err
	}

	props, err := cli.ReadProperties(a.Text("command-config"))
	if err != nil {
		return err
	}
	k, err := c.Connect(a.Text("bootstrap-server")+a.Text("bootstrap-controller"), props, kgo.RequestTimeoutOverhead(cli.RequestTimeout))
	if err != nil {
		return err
	}
	defer k.Close()
	t := quorumTool{Call: c, props: props}
	if t.node, err = quorumNode(c, k); err != nil {
		return err
	}
	quorum, err := t.describe()
	switch {
	case err != nil:
		return err
	case action == "add-controller" || action == "remove-controller":
		return t.change(quorum, action == "add-controller")
	case action != "describe":
		return cli.ErrUnhandledAction
	case a.Has("status"):
		return t.printStatus(quorum)
	}
	return t.printReplication(quorum)
}

// quorumNode avoids Metadata, which a controller listener does not serve.
func quorumNode(c *cli.Call, k *kgo.Client) (_ *kgo.Broker, err error) {
	for _, seed := range k.SeedBrokers() {
		ctx, cancel := context.WithTimeout(c.Context, 10*time.Second)
		var r *kmsg.ApiVersionsResponse
		request := kmsg.NewPtrApiVersionsRequest() // its defaults name no destination
		request.ClientSoftwareName, request.ClientSoftwareVersion = wire.SoftwareName, "tool"
		r, err = request.RequestWith(ctx, seed)
		if cancel(); err == nil {
			err = operation.ResponseError(r.ErrorCode, nil)
		}
		if err != nil {
			continue
		}
		if !slices.ContainsFunc(r.ApiKeys, func(a kmsg.ApiVersionsResponseApiKey) bool { return a.ApiKey == int16(kmsg.DescribeQuorum) }) {
			return nil, errors.New("the cluster has no quorum of voters: it runs on Apache ZooKeeper, or on one broker without process.roles")
		}
		return seed, nil
	}
	return nil, err
}

func (t quorumTool) describe() (*voters.Summary, error) {
	r, err := voters.DescribeRequest().RequestWith(t.Context, t.node)
	if err != nil {
		return nil, err
	}
	return voters.Summarize(r)
}

func (t quorumTool) clusterID() (string, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	if t.Args.Has("bootstrap-controller") {
		request.EndpointType = 2
	}
	r, err := request.RequestWith(t.Context, t.node)
	if err != nil {
		return "", err
	}
	return r.ClusterID, operation.ResponseError(r.ErrorCode, r.ErrorMessage)
}

func (t quorumTool) printStatus(q *voters.Summary) error {
	id, err := t.clusterID()
	if err != nil {
		return err
	}
	if t.JSON {
		return t.PrintJSON(struct {
			ClusterID string `json:"clusterId"`
			*voters.Summary
		}{id, q})
	}

	var leader voters.Member
	var lag, lagMillis int64
	var members [2][]string // voters, observers
	for _, m := range q.Members {
		if m.Role == voters.Leader {
			leader = m
		}
	}
	for _, m := range q.Members {
		if m.Role == voters.Observer {
			members[1] = append(members[1], memberText(m))
			continue
		}
		members[0] = append(members[0], memberText(m))
		if m.Lag > lag {
			if lag, lagMillis = m.Lag, leader.LastCaughtUp-m.LastCaughtUp; m.LastCaughtUp < 0 {
				lagMillis = -1
			}
		}
	}

	row := func(label string, value any) { t.Printf("%-24s%v\n", label+":", value) }
	row("ClusterId", id)
	row("LeaderId", q.Leader)
	row("LeaderEpoch", q.Epoch)
	row("HighWatermark", q.HighWatermark)
	row("MaxFollowerLag", lag)
	row("MaxFollowerLagTimeMs", lagMillis)
	row("CurrentVoters", "["+strings.Join(members[0], ", ")+"]")
	row("CurrentObservers", "["+strings.Join(members[1], ", ")+"]")
	return nil
}

func memberText(m voters.Member) string {
	directory := strconv.Quote(m.DirectoryID)
	if m.DirectoryID == (wire.UUID{}).String() {
		directory = "null"
	}
	text := fmt.Sprintf(`{"id": %d, "directoryId": %s`, m.ID, directory)
	if len(m.Endpoints) > 0 {
		text += `, "endpoints": ["` + strings.Join(m.Endpoints, `", "`) + `"]`
	}
	return text + "}"
}

func (t quorumTool) printReplication(q *voters.Summary) error {
	if t.JSON {
		return t.PrintJSON(q)
	}

	when := func(millis int64) string {
		if millis >= 0 && t.Args.Has("human-readable") {
			return fmt.Sprintf("%d ms ago", max(0, time.Now().UnixMilli()-millis))
		}
		return strconv.FormatInt(millis, 10)
	}
	rows := [][]string{{"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"}}
	for _, role := range []string{voters.Leader, voters.Follower, voters.Observer} {
		for _, m := range q.Members {
			if m.Role == role {
				rows = append(rows, []string{cli.Itoa(m.ID), m.DirectoryID, fmt.Sprint(m.LogEndOffset), fmt.Sprint(m.Lag), when(m.LastFetch), when(m.LastCaughtUp), role})
			}
		}
	}

	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len(cell))
		}
	}

	for _, row := range rows {
		for i, cell := range row {
			t.Printf("%-*s\t", widths[i], cell)
		}
		t.Printf("\n")
	}
	return nil
}

// change adds or removes a voter. The quorum knows the directory and the address of a
// running node, so its id is enough.
func (t quorumTool) change(q *voters.Summary, add bool) error {
	text := t.Args.Text("controller-id")
	if add && text == "" {
		text = strings.TrimSpace(t.props["node.id"])
	}
	id, err := cli.Atoi(text)
	if err != nil || id < 0 {
		return cli.Usage("Give the id of the node with --controller-id.")
	}
	i := slices.IndexFunc(q.Members, func(m voters.Member) bool { return m.ID == id })
	switch {
	case i < 0 && add:
		return fmt.Errorf("node %d has not joined the quorum as an observer: start it first, with the role controller and the present voters", id)
	case i < 0:
		return fmt.Errorf("node %d is not a member of the quorum: %s", id, q)
	}
	m, dryRun := q.Members[i], t.Args.Has("dry-run")
	if !add && t.Args.Has("controller-directory-id") {
		m.DirectoryID = t.Args.Text("controller-directory-id")
	}
	directory, err := wire.ParseUUID(m.DirectoryID)
	if err != nil {
		return cli.Terse("--controller-directory-id is not a directory id: %v.", err)
	}
	if !dryRun {
		if err := t.sendChange(m, directory, add); err != nil {
			return err
		}
	}

	others := slices.DeleteFunc(slices.Clone(q.Members), func(o voters.Member) bool { return o.ID == id || o.Role == voters.Observer })
	if !add && len(others) == 2 {
		t.Warnf("this leaves two voters, so the quorum stops if either fails. Add a third with add-controller.")
	}

	switch {
	case t.JSON:
		return t.PrintJSON(map[string]any{"id": id, "directoryId": m.DirectoryID, "voter": add, "dryRun": dryRun})
	case add:
		t.Printf("%s controller %d with directory id %s and endpoints: %s\n",
			map[bool]string{true: "DRY RUN of adding", false: "Added"}[dryRun], id, m.DirectoryID, strings.Join(m.Endpoints, ", "))
	default:
		t.Printf("%s KRaft controller %d with directory id %s\n", map[bool]string{true: "DRY RUN of removing ", false: "Removed "}[dryRun], id, m.DirectoryID)
	}
	return nil
}

func (t quorumTool) sendChange(m voters.Member, directory wire.UUID, add bool) error {
	if add {
		r, err := (&kmsg.AddRaftVoterRequest{VoterID: m.ID, VoterDirectoryID: directory, TimeoutMillis: int32(cli.RequestTimeout.Milliseconds())}).RequestWith(t.Context, t.node)
		if err != nil {
			return err
		}
		return operation.ResponseError(r.ErrorCode, r.ErrorMessage)
	}
	r, err := (&kmsg.RemoveRaftVoterRequest{VoterID: m.ID, VoterDirectoryID: directory}).RequestWith(t.Context, t.node)
	if err != nil {
		return err
	}
	return operation.ResponseError(r.ErrorCode, r.ErrorMessage)
}
