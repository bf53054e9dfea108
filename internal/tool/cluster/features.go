package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const settableFeatures = "Only transaction.version can be set; the other features follow group.coordinator.rebalance.protocols."

// FeaturesCommand is kafka-features (org.apache.kafka.tools.FeatureCommand).
func FeaturesCommand() *cli.Command {
	return &cli.Command{
		Name: "features", Script: "kafka-features", Short: "Show and change feature levels",
		Long: settableFeatures,
		Actions: []cli.Action{{
			Word: "describe", Aliases: []string{"list", "ls"}, Summary: "List the features, with their present and supported levels.",
			Examples: []string{"barnabas features describe"},
			Effect:   cli.Reads,
		}, {
			Word: "upgrade", Summary: "Raise the level of a feature.", Details: settableFeatures,
			Options:  []string{"feature", "dry-run"},
			Examples: []string{"barnabas features upgrade --feature transaction.version=2 --profile prod"},
		}, {
			Word: "downgrade", Summary: "Lower the level of a feature.", Details: settableFeatures,
			Options:  []string{"feature", "dry-run", "unsafe"},
			Examples: []string{"barnabas features downgrade --feature transaction.version=0 --dry-run"},
		}, {
			Word: "disable", Summary: "Set the level of a feature to 0.", Details: settableFeatures,
			Options:  []string{"feature", "dry-run", "unsafe"},
			Texts:    map[string]string{"feature": "The feature, without a level. May be repeated."},
			Examples: []string{"barnabas features disable --feature transaction.version --profile prod"},
		}},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "dry-run", Text: "Ask the cluster whether it would accept the change, and change nothing."},
			{Name: "feature", Arg: "name[=level]", Text: "A feature and its new level, or only its name for disable. May be repeated."},
			{Name: "unsafe", Text: "Allow a downgrade that loses metadata, on a KRaft cluster."},
		},
		Run: runFeatures,
	}
}

func runFeatures(c *cli.Call) error {
	chosen, err := c.WordAction()
	if err != nil {
		return err
	}
	if err := c.Args.Require("bootstrap-server"); err != nil {
		return err
	}

	action := chosen.Word
	switch hasFeature := c.Args.Has("feature"); {
	case hasFeature && action == "describe":
		return cli.Usage("describe lists all features, and takes no --feature.")
	case !hasFeature && action != "describe":
		return c.Args.Require("feature")
	}
	updates, err := featureUpdates(c.Args, action)
	if err != nil {
		return err
	}
	return c.WithAdmin(func(_ *kadm.Client, k *kgo.Client) error {
		switch action {
		case "describe":
			return describeFeatures(c, k)
		case "upgrade", "downgrade", "disable":
			return updateFeatures(c, k, action, updates)
		}
		return cli.ErrUnhandledAction
	})
}

func featureUpdates(a *cli.Args, action string) (updates []kmsg.UpdateFeaturesRequestFeatureUpdate, err error) {
	for _, arg := range a.All("feature") {
		name, value, hasLevel := strings.Cut(arg, "=")
		u := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: strings.TrimSpace(name), UpgradeType: 1}
		if action != "upgrade" {
			if u.AllowDowngrade, u.UpgradeType = true, 2; a.Has("unsafe") {
				u.UpgradeType = 3
			}
		}
		level, err := strconv.ParseInt(strings.TrimSpace(value), 10, 16)
		switch {
		case action == "disable" && hasLevel:
			return nil, cli.Terse("disable takes the name of a feature without a level, not %s", arg)
		case action != "disable" && !hasLevel:
			return nil, cli.Usage("--feature %s lacks its level.", arg)
		case action != "disable" && err != nil:
			return nil, cli.Usage("The level in --feature %s is not a whole number up to 32767.", arg)
		case slices.ContainsFunc(updates, func(other kmsg.UpdateFeaturesRequestFeatureUpdate) bool { return other.Feature == u.Feature }):
			return nil, cli.Terse("--feature names %s twice.", u.Feature)
		}
		u.MaxVersionLevel = int16(level)
		updates = append(updates, u)
	}
	return updates, nil
}

func describeFeatures(c *cli.Call, k *kgo.Client) error {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "barnabas-features", "1"
	r, err := request.RequestWith(c.Context, k)
	if err == nil {
		err = operation.ResponseError(r.ErrorCode, nil)
	}
	if err != nil {
		return err
	}

	type described struct {
		Feature string `json:"feature"`
		Min     int16  `json:"supportedMinVersion"`
		Max     int16  `json:"supportedMaxVersion"`
		Level   int16  `json:"finalizedVersionLevel"`
		Epoch   int64  `json:"epoch"`
	}
	all := []described{}
	for _, f := range r.SupportedFeatures {
		d := described{Feature: f.Name, Min: f.MinVersion, Max: f.MaxVersion, Epoch: r.FinalizedFeaturesEpoch}
		for _, finalized := range r.FinalizedFeatures {
			if finalized.Name == f.Name {
				d.Level = finalized.MaxVersionLevel
			}
		}
		all = append(all, d)
	}
	slices.SortFunc(all, func(a, b described) int { return cmp.Compare(a.Feature, b.Feature) })

	if c.JSON {
		return c.PrintJSON(all)
	}
	for _, d := range all {
		c.Printf("Feature: %-40s  SupportedMinVersion: %-15d  SupportedMaxVersion: %-15d  FinalizedVersionLevel: %-15d  Epoch: %d\n",
			d.Feature, d.Min, d.Max, d.Level, d.Epoch)
	}
	return nil
}

// updateFeatures sends all updates in one request and prints the outcome of each. An error of the
// whole response counts against every feature. action is the verb for the output, and must form its
// past tense with a "d".
func updateFeatures(c *cli.Call, k *kgo.Client, action string, updates []kmsg.UpdateFeaturesRequestFeatureUpdate) error {
	request := kmsg.NewPtrUpdateFeaturesRequest()
	request.FeatureUpdates, request.ValidateOnly = updates, c.Args.Has("dry-run")
	r, err := request.RequestWith(c.Context, k)
	if err != nil {
		return err
	}

	type outcome struct {
		Feature string `json:"feature"`
		Level   int16  `json:"level"`
		Error   string `json:"error,omitempty"`
	}
	var outcomes []outcome
	failed := 0
	for _, u := range updates {
		code, message := r.ErrorCode, r.ErrorMessage
		for _, result := range r.Results {
			if code == 0 && result.Feature == u.Feature {
				code, message = result.ErrorCode, result.ErrorMessage
			}
		}

		o, target := outcome{Feature: u.Feature, Level: u.MaxVersionLevel}, ""
		if action != "disable" {
			target = fmt.Sprintf(" to %d", u.MaxVersionLevel)
		}
		switch err := operation.ResponseError(code, message); {
		case err != nil:
			if o.Error = err.Error(); message != nil {
				o.Error = *message
			}
			failed++
			if c.JSON || !c.Merged {
				c.Notef("%s: %s", u.Feature, o.Error)
			}
			helper := "Could not"
			if request.ValidateOnly {
				helper = "Can not"
			}
			c.Printf("%s %s %s%s. %s\n", helper, action, u.Feature, target, o.Error)
		case request.ValidateOnly:
			c.Printf("%s can be %sd%s.\n", u.Feature, action, target)
		default:
			c.Printf("%s was %sd%s.\n", u.Feature, action, target)
		}
		outcomes = append(outcomes, o)
	}

	if c.JSON {
		err = c.PrintJSON(outcomes)
	}
	if failed > 0 {
		err = errors.Join(err, cli.Terse("The cluster rejected %d of %s.", failed, cli.Counted(len(updates), "change")))
	}
	return err
}
