package partition

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// LogDirsCommand is kafka-log-dirs (org.apache.kafka.tools.LogDirsCommand).
func LogDirsCommand() *cli.Command {
	return &cli.Command{
		Name: "log-dirs", Script: "kafka-log-dirs", Short: "Show the size of each replica by log directory",
		Actions: []cli.Action{{
			Word: "describe", Summary: "Print each broker's log directories and the size of their replicas, as JSON.",
			Details:  "With -o json, the document is all that it prints.\nTo see which topics fill the disks, use \"barnabas topics list -l --sort size\".",
			Options:  []string{"broker-list", "topic-list"},
			Examples: []string{"barnabas log-dirs describe --topic-list orders", "barnabas log-dirs describe --broker-list 1,2 -o json"},
			Effect:   cli.Reads,
		}},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "describe", Required: true, Text: "Print the log directories and their replicas."},
			{Name: "broker-list", Arg: "ids", Text: "Ask only these brokers, as in 1,2."},
			{Name: "topic-list", Arg: "topics", Topic: true, Text: "Show only these topics, as in orders,payments."},
		},
		IgnoresArguments: true,
		Run: func(c *cli.Call) error {
			if err := c.Args.Require("bootstrap-server", "describe"); err != nil {
				return err
			}
			return c.WithAdmin(func(admin *kadm.Client, _ *kgo.Client) error { return describeLogDirs(c, admin) })
		},
	}
}

// The fields of these types are in the order of Kafka's output.
type (
	logDirReport struct {
		Partitions []replicaReport `json:"partitions"`
		Error      *string         `json:"error"`
		LogDir     string          `json:"logDir"`
	}
	replicaReport struct {
		Partition string `json:"partition"`
		Size      int64  `json:"size"`
		OffsetLag int64  `json:"offsetLag"`
		IsFuture  bool   `json:"isFuture"`
	}
)

func commaList(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

func notBrokerID(text string) error {
	return cli.Terse("--broker-list takes the ids of brokers, as in 1,2,3, not %q.", text)
}

// selectBrokers returns the brokers of --broker-list, or all.
func selectBrokers(list string, live []int32) ([]int32, error) {
	var selected, missing []int32
	for _, s := range commaList(list) {
		id, err := cli.Atoi(s)
		if err != nil {
			return nil, notBrokerID(s)
		}
		if selected = append(selected, id); !slices.Contains(live, id) {
			missing = append(missing, id)
		}
	}
	if missing != nil {
		return nil, cli.Errorf("--broker-list names brokers that are down or do not exist: %s. The live ones are: %s.",
			cli.JoinInts(missing, ","), cli.JoinInts(live, ","))
	}
	return slices.DeleteFunc(live, func(id int32) bool { return selected != nil && !slices.Contains(selected, id) }), nil
}

func describeLogDirs(c *cli.Call, admin *kadm.Client) error {
	live, err := operation.LiveBrokers(c.Context, admin)
	if err != nil {
		return err
	}
	ids, err := selectBrokers(c.Args.Text("broker-list"), live.NodeIDs())
	if err != nil {
		return err
	}

	c.Printf("Querying brokers for log directories information\n")
	all, errs := operation.AskAll(ids, func(id int32) (kadm.DescribedLogDirs, error) {
		return admin.DescribeBrokerLogDirs(c.Context, id, nil)
	})

	brokers := []map[string]any{}
	for i, id := range ids {
		dirs, err := all[i], errs[i]
		if err != nil {
			return err
		}
		if len(dirs) == 0 { // how versions before 3 deny the request
			return kerr.ClusterAuthorizationFailed
		}
		var reports []logDirReport
		for _, dir := range dirs.Sorted() {
			reports = append(reports, reportLogDir(dir, commaList(c.Args.Text("topic-list"))))
		}
		brokers = append(brokers, map[string]any{"broker": id, "logDirs": reports})
	}
	c.Printf("Received log directory information from brokers %s\n", cli.JoinInts(ids, ","))
	return c.PrintJSON(map[string]any{"brokers": brokers, "version": 1})
}

func reportLogDir(dir kadm.DescribedLogDir, topics []string) logDirReport {
	report := logDirReport{Partitions: []replicaReport{}, LogDir: dir.Dir}
	if dir.Err != nil {
		class, _, _ := strings.Cut(cli.WithClass(dir.Err), ":")
		report.Error = &class
	}
	for _, p := range dir.Topics.Sorted() {
		if len(topics) == 0 || slices.Contains(topics, p.Topic) {
			report.Partitions = append(report.Partitions, replicaReport{fmt.Sprint(p.Topic, "-", p.Partition), p.Size, p.OffsetLag, p.IsFuture})
		}
	}
	return report
}
