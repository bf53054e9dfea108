//go:build interop

package chart

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/java/properties"
	"barnabas/internal/launch/environment"
	"barnabas/test/support/real"
)

// placement matches the properties that say where a node and its files are. The chart has its own values for those.
var placement = regexp.MustCompile(`^((node|broker)\.id|log\.dirs|keeper\.dir|controller\.quorum\.voters|inter\.broker\.ip\.address)$|` +
	`^ui\.(allowed\.hosts|command\.config|bootstrap\.servers)$|` +
	`(listeners|\.protocol\.map|\.listen|\.location|\.file)$`)

// shell runs commands of the manual in a directory.
func shell(t *testing.T, dir, script string) string {
	cmd := exec.Command("bash", "-ec", `barnabas() { "$BINARY" "$@"; }; `+script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "BINARY="+real.Binary(t))
	return real.Run(t, timeout, cmd)
}

// recipe is the outcome of the manual's commands for security.secret.
type recipe struct {
	node    string // the directory of the first node
	printed string // by init
	secret  map[string]string
}

func followRecipe(t *testing.T, initFlags string) recipe {
	page, err := os.ReadFile("../../../docs/operate/kubernetes.md")
	must(t, err)
	_, commands, _ := strings.Cut(string(page), "```sh\nbarnabas init")
	commands, _, _ = strings.Cut(commands, "kubectl create secret")
	dir := t.TempDir()
	r := recipe{node: filepath.Join(dir, "cluster", "node-1"), secret: map[string]string{}}
	r.printed = shell(t, dir, "barnabas init "+initFlags+strings.ReplaceAll(commands, "NAMESPACE", "ns"))
	paths, err := filepath.Glob(filepath.Join(dir, "secret", "*"))
	must(t, err)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		must(t, err)
		r.secret[filepath.Base(path)] = string(data)
	}
	return r
}

// podSettings returns the configuration with which the first pod would run.
func podSettings(t *testing.T, secret map[string]string, values string) *config.Broker {
	r := render(t, "--set", "security.secret=init,"+values)
	m := newMachine(t, r)
	m.secrets["init"] = secret
	set := r["StatefulSet/kafka"]
	cmd := m.command(set, set.containers()[0], 0)
	options := environment.Options{Variables: cmd.Env[len(patientVariables):], Root: t.TempDir()}
	for _, arg := range cmd.Args {
		if override, ok := strings.CutPrefix(arg, "--override="); ok {
			options.Overrides = append(options.Overrides, override)
		}
	}
	loader := config.NewLoader()
	_, err := environment.Load(loader, options)
	must(t, err)
	checked := loader.Check(config.JVMOptions{})
	if len(checked.Errors) > 0 {
		t.Fatalf("config errors = %v, want none", checked.Errors)
	}
	return checked.Config
}

// serviceSettings follows the steps that init prints for the package, below a directory that stands for the
// root. It returns the configuration with which the unit would run.
func serviceSettings(t *testing.T, r recipe) *config.Broker {
	unit, err := properties.ReadFile("../../../packaging/linux/barnabas.service")
	must(t, err)
	root := t.TempDir()
	home := root + unit["WorkingDirectory"]
	file := root + strings.TrimPrefix(unit["ExecStart"], "/usr/bin/barnabas start ")
	must(t, os.MkdirAll(home, 0o755))
	must(t, os.MkdirAll(filepath.Dir(file), 0o755))
	for _, step := range regexp.MustCompile(`sudo install -o \w+ -g \w+ (.*) (/.*)`).FindAllStringSubmatch(r.printed, -1) {
		shell(t, r.node, "install "+step[1]+" "+root+step[2])
	}
	shell(t, home, "barnabas check-config "+file) // finds every file that the properties name
	settings, _, err := config.Load(file, nil)
	must(t, err)
	return settings
}

func TestTheChartAndTheServiceHaveTheSettingsOfInit(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"", "--no-fsync"} {
		r := followRecipe(t, flags)
		promised, _, err := config.Load(filepath.Join(r.node, "server.properties"), nil)
		must(t, err)
		deployed := map[string]*config.Broker{
			"the chart":   podSettings(t, r.secret, "ui.login=true,registry.enabled=true,registry.validation=true"),
			"the service": serviceSettings(t, r),
		}
		for name, settings := range deployed {
			got := effective(settings)
			for key, want := range effective(promised) {
				if got[key] != want {
					t.Errorf("init %s has %s=%q, and %s has %q", flags, key, want, name, got[key])
				}
			}
		}
	}
}

// effective returns every property as each listener sees it, defaults included, except for those of placement.
func effective(settings *config.Broker) map[string]string {
	values := map[string]string{}
	for _, listener := range []string{"CLIENT", "INTERNAL", "CONTROLLER"} {
		protocol, _ := settings.ListenerProtocol(listener)
		values[listener] = protocol.String()
		scoped := settings.ForListener(listener)
		for _, d := range config.BrokerDefinitions() {
			// The chart adds a wait to the shutdown, since Kubernetes stops pods without an operator.
			if !placement.MatchString(d.Name) && d.Name != "controlled.shutdown.wait.ms" {
				values[listener+": "+d.Name] = fmt.Sprint(scoped.Has(d.Name), " ", valueOf(scoped, d))
			}
		}
	}
	return values
}

func valueOf(settings *config.Broker, d *config.Definition) any {
	switch d.Type {
	case config.TypeBoolean:
		return settings.Bool(d.Name)
	case config.TypeShort, config.TypeInt, config.TypeLong:
		return settings.Int64(d.Name)
	case config.TypeDouble:
		return settings.Float64(d.Name)
	case config.TypeList:
		return settings.List(d.Name)
	}
	return settings.String(d.Name)
}

func TestAnInstalledChartKeepsItsSecretAndItsOwnSettings(t *testing.T) {
	t.Parallel()
	const encoder, wait, fsync = "password.encoder.secret", "majority.leader.election.wait.ms", "log.flush.visible.topics"
	secret := followRecipe(t, "--no-fsync").secret
	for values, want := range map[string]string{
		`config.password\.encoder\.secret=own`: "own",
		`configFrom.password\.encoder\.secret.secret=sasl,configFrom.password\.encoder\.secret.key=password`: "admin-secret",
		`extraEnv[0].name=KAFKA_PASSWORD_ENCODER_SECRET,extraEnv[0].value=own`:                               "own",
	} {
		settings := podSettings(t, secret, values+`,config.log\.flush\.visible\.topics=orders`)
		if settings.String(encoder) != want || settings.String(fsync) != "orders" {
			t.Errorf("with %s, the secret is %q and fsync covers %q", values, settings.String(encoder), settings.String(fsync))
		}
	}

	const creation = "auto.create.topics.enable"
	maps.DeleteFunc(secret, func(key, _ string) bool { return key == encoder || key == wait || key == fsync || key == creation })
	settings := podSettings(t, secret, "replicas=3")
	if settings.Has(encoder) || settings.Has(wait) || settings.String(fsync) != ".*" || !settings.Bool(creation) {
		t.Error("a Secret with only certificates and passwords changes the settings")
	}
}
