package users

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/java/textfile"
	"barnabas/internal/operation/registries"
	"barnabas/internal/operation/users"
	"barnabas/internal/schema"
	"barnabas/internal/security"
	"barnabas/internal/security/acl"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	maxPasswordBytes = 1024
	// loginWait bounds the wait for all brokers to learn a new password.
	loginWait = 10 * time.Second
	// hostnameCheck disables the check of a broker's name if it is set and empty.
	hostnameCheck = "ssl.endpoint.identification.algorithm"
	// passwordPlaceholder is printed in place of the password of --password-file.
	passwordPlaceholder = "YOUR_PASSWORD"
)

// clientSettings are what an application needs to connect as a user. The maps are nil if the
// command's own listener takes no passwords, since it knows no other.
type clientSettings struct {
	User       string            `json:"user"`
	Password   string            `json:"password,omitempty"`
	Mechanism  string            `json:"mechanism"`
	Access     []string          `json:"access,omitempty"`
	Java       map[string]string `json:"java,omitempty"`
	Librdkafka map[string]string `json:"librdkafka,omitempty"`
	// JavaConsumer is Java for a consumer that starts at the oldest record.
	JavaConsumer map[string]string `json:"javaConsumer,omitempty"`
	// LibrdkafkaProducer and LibrdkafkaConsumer are Librdkafka with the settings for a quick failover. The latter
	// also starts at the oldest record.
	LibrdkafkaProducer map[string]string `json:"librdkafkaProducer,omitempty"`
	LibrdkafkaConsumer map[string]string `json:"librdkafkaConsumer,omitempty"`
	// Registry is for the schema registry clients that go with librdkafka, which rejects their properties.
	Registry map[string]string `json:"registry,omitempty"`
	// Certificates has the PEM files that the settings refer to, by name, unless they exist already.
	Certificates map[string]string `json:"certificates,omitempty"`
	// Files are the paths that were written for --out.
	Files []string `json:"files,omitempty"`
	// Revoked is nil if nothing was revoked.
	Revoked *users.Revoked `json:"revoked,omitempty"`

	dir   string // of --out, absolute
	brief bool   // the text has only the password
	// reachable are the command's own bootstrap servers. It may not reach those of --external.
	reachable string
}

// prepareSettings chooses the password and writes the files of --out. It precedes any change to
// the cluster, so that a full disk cannot lose a password that is in force.
func (u *usersCall) prepareSettings(mechanism string) (*clientSettings, error) {
	password, err := u.choosePassword()
	if err != nil {
		return nil, err
	}
	s := &clientSettings{User: u.name, Password: password, Mechanism: mechanism, Certificates: map[string]string{}}
	if clientconn.Mechanism(u.props) == "" {
		if u.Args.Has("out") {
			return nil, cli.Errorf("--out needs a connection to the SASL listener that the user will connect to.")
		}
		if u.Args.Has("external") {
			return nil, cli.Errorf("--external needs a connection to a SASL listener, whose protocol and CA the settings get.")
		}
		return s, nil
	}
	if u.Args.Has("out") {
		if u.Args.Text("out") == "" {
			return nil, cli.Usage("--out is empty.")
		}
		if s.dir, err = filepath.Abs(u.Args.Text("out")); err != nil {
			return nil, err
		}
	}

	s.reachable = u.Servers(u.Args.Text("bootstrap-server"), u.props)
	servers := s.reachable
	if u.Args.Has("external") {
		if servers, err = u.externalServers(); err != nil {
			return nil, err
		}
	}
	if err := s.addBrokers(servers, u.props); err != nil {
		return nil, err
	}
	s.addGroup(u.Args.Trimmed("group"))

	// The registry has no outside address.
	if !u.Args.Has("external") {
		if err := s.addRegistry(u.findRegistry()); err != nil {
			return nil, err
		}
	}
	s.deriveRoles()

	if err := s.writeFiles(); err != nil {
		s.removeFiles()
		return nil, err
	}
	return s, nil
}

func (u *usersCall) choosePassword() (string, error) {
	if !u.Args.Has("password-file") {
		return rand.Text(), nil
	}
	in := u.In
	if name := u.Args.Text("password-file"); name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return "", err
		}
		defer file.Close()
		in = file
	}
	data, err := textfile.ReadAll(in, 4*maxPasswordBytes) // UTF-16 takes more
	if err != nil {
		return "", cli.Errorf("--password-file: %v", err)
	}
	// Clients disagree on how to normalize other characters, and properties lose the spaces at their ends.
	password := strings.TrimRight(string(data), "\r\n")
	printable := !strings.ContainsFunc(password, func(r rune) bool { return r < ' ' || r > '~' })
	trimmed := password == strings.TrimSpace(password)
	if password == "" || len(data) > maxPasswordBytes || !printable || !trimmed {
		return "", cli.Errorf("--password-file: expected one line of at most %d ASCII characters, without spaces at its ends.", maxPasswordBytes)
	}
	return password, nil
}

func (u *usersCall) lookUpRegistry() (map[string]string, error) {
	props := maps.Clone(u.props)
	delete(props, schema.URLProperty) // it may be another product's, with other users
	return registries.Find(u.Context, u.kafka, props)
}

// findRegistry returns the command's properties with the URL of the cluster's own registry, if it has one.
func (u *usersCall) findRegistry() map[string]string {
	props, err := u.registry()
	if err == nil {
		return props
	}
	// The cluster has a registry at an address that only the properties know. A URL with a password is not passed on.
	if named := u.props[schema.URLProperty]; named != "" && !strings.Contains(named, "@") {
		return u.props
	}
	fmt.Fprintf(u.Err, "Warning: the settings have no schema registry: %s\n", cli.ErrorText(err))
	return props
}

// addBrokers copies only the protocol and the trusted certificates from the administrator's properties.
func (s *clientSettings) addBrokers(servers string, admin map[string]string) error {
	protocol := strings.ToUpper(admin["security.protocol"])
	common := map[string]string{"bootstrap.servers": servers, "security.protocol": protocol}
	s.Java = clientconn.WithLogin(common, s.Mechanism, s.User, s.Password)
	maps.Copy(s.Java, javaTimeouts)
	s.Librdkafka = common
	s.Librdkafka["sasl.mechanism"] = s.Mechanism
	s.Librdkafka["sasl.username"] = s.User
	s.Librdkafka["sasl.password"] = s.Password
	if protocol != "SASL_SSL" {
		return nil
	}
	settings := keystore.FromProperties(security.FromMap(admin)).WithJVMDefaults(config.JVMOptionsFromEnv().Property)
	if settings.SkipHostname {
		s.Java[hostnameCheck] = ""
		s.Librdkafka[hostnameCheck] = "none"
	}
	return s.addTrust(settings.Trusted, "", s.Librdkafka)
}

func (s *clientSettings) addRegistry(admin map[string]string) error {
	const prefix = "schema.registry."
	url := admin[schema.URLProperty]
	if url == "" {
		return nil
	}
	login := s.User + ":" + s.Password
	s.Java[schema.URLProperty] = url
	s.Java["basic.auth.credentials.source"] = "USER_INFO"
	s.Java["basic.auth.user.info"] = login
	s.Registry = map[string]string{"url": url, "basic.auth.user.info": login}
	if !strings.Contains(url, "https:") {
		return nil
	}
	settings := keystore.FromProperties(func(name string) (string, bool) {
		value, ok := admin[prefix+name]
		return value, ok
	})
	return s.addTrust(settings.Trusted, prefix, s.Registry)
}

// addTrust passes on a trust store as PEM, which every client reads. Java takes it inline, so that
// its settings are one file. The other clients need a path.
func (s *clientSettings) addTrust(store keystore.Store, javaPrefix string, other map[string]string) error {
	loaded, err := keystore.Settings{Trusted: store}.Load()
	if err != nil || len(loaded.Trusted) == 0 { // with none, the system's roots apply
		return err
	}
	var text []byte
	for _, certificate := range loaded.Trusted {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})...)
	}
	s.Java[javaPrefix+"ssl.truststore.type"] = "PEM"
	s.Java[javaPrefix+"ssl.truststore.certificates"] = strings.TrimSpace(string(text))
	if s.dir == "" && store.Location != "" && strings.EqualFold(store.Type, "PEM") {
		other["ssl.ca.location"], err = filepath.Abs(store.Location)
		return err
	}
	name := "ca.pem"
	if first, taken := s.Certificates[name]; taken && first != string(text) {
		name = "registry-ca.pem"
	}
	s.Certificates[name] = string(text)
	other["ssl.ca.location"] = filepath.Join(s.dir, name)
	return nil
}

// addGroup names the consumer group, if the user has exactly one.
func (s *clientSettings) addGroup(groups []string) {
	if len(groups) == 1 && !strings.HasSuffix(groups[0], acl.Wildcard) {
		s.Java["group.id"] = groups[0]
		s.Librdkafka["group.id"] = groups[0]
	}
}

// settingsFile is one of the files that make up the settings.
type settingsFile struct{ name, purpose, text string }

func (s *clientSettings) files() (files []settingsFile) {
	if s.Java == nil {
		return nil
	}

	consumer := s.roleFile("consumer", s.LibrdkafkaConsumer, librdkafkaConsumer)
	consumer.purpose += "; not for a share consumer" // which rejects its auto.offset.reset
	files = append(files,
		settingsFile{"java.properties", "for Java clients, Kafka's scripts and --command-config", s.javaText(s.Java)},
		s.javaConsumerFile(),
		settingsFile{"librdkafka.properties", "for kcat -F, and Confluent's clients for Python, Go, .NET and JavaScript; fails over slowly", plainPairs(s.Librdkafka)},
		s.roleFile("producer", s.LibrdkafkaProducer, librdkafkaProducer),
		consumer,
	)
	if s.Registry != nil {
		files = append(files, settingsFile{"registry.properties", "for the schema registry client in Python", plainPairs(s.Registry)})
	}
	for _, name := range cli.SortedKeys(s.Certificates) {
		files = append(files, settingsFile{name, "the certificates that ssl.ca.location names", s.Certificates[name]})
	}
	return files
}

func (s *clientSettings) javaText(props map[string]string) string {
	text := cli.FormatProperties(props)
	if strings.Contains(s.Password, `\`) { // the escape could be part of the password
		return text
	}
	return strings.ReplaceAll(text, `\u000A`, "\\n\\\n  ")
}

// javaConsumerFile is complete for --out, as that of roleFile is.
func (s *clientSettings) javaConsumerFile() settingsFile {
	const name = "java-consumer.properties"
	if s.dir == "" {
		return settingsFile{name, "add this line to java.properties for a consumer, so that a new group skips no record", s.javaText(javaConsumer)}
	}
	return settingsFile{name, "the same for a consumer, whose new group then skips no record; not for a share consumer", s.javaText(s.JavaConsumer)}
}

// roleFile is complete for --out. The printed form has only the additions, so that a script finds one line with sasl.password.
func (s *clientSettings) roleFile(role string, complete, additions map[string]string) settingsFile {
	name := "librdkafka-" + role + ".properties"
	if s.dir == "" {
		return settingsFile{name, "add these lines to librdkafka.properties, so that a " + role + " fails over in seconds", plainPairs(additions)}
	}
	return settingsFile{name, "the same for a " + role + ", which then fails over in seconds", plainPairs(complete)}
}

// plainPairs formats properties without escapes, as kcat reads them.
func plainPairs(props map[string]string) string {
	var text strings.Builder
	for _, name := range cli.SortedKeys(props) {
		fmt.Fprintf(&text, "%s=%s\n", name, props[name])
	}
	return text.String()
}

func (s *clientSettings) writeFiles() error {
	if s.dir == "" {
		return nil
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	for _, f := range s.files() {
		path := filepath.Join(s.dir, f.name)
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if errors.Is(err, fs.ErrExist) {
			return cli.Errorf("%s exists, and is never overwritten. Choose another directory for --out.", path)
		}
		if err != nil {
			return err
		}
		s.Files = append(s.Files, path)
		_, err = file.WriteString(f.text)
		if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
			return err
		}
	}
	return nil
}

// removeFiles undoes writeFiles for a password that did not take effect.
func (s *clientSettings) removeFiles() {
	for _, path := range s.Files {
		_ = os.Remove(path) // the caller reports the error that matters
	}
}

// hidePassword leaves settings that are only good for printing.
func (s *clientSettings) hidePassword() {
	s.Password = ""
	if s.Java == nil {
		return
	}
	s.Java = clientconn.WithLogin(s.Java, s.Mechanism, s.User, passwordPlaceholder)
	s.Librdkafka["sasl.password"] = passwordPlaceholder
	if s.Registry != nil {
		s.Java["basic.auth.user.info"] = s.User + ":" + passwordPlaceholder
		s.Registry["basic.auth.user.info"] = s.User + ":" + passwordPlaceholder
	}
	s.deriveRoles()
}

// print shows the password only if it was generated and no file has it.
func (s *clientSettings) print(c *cli.Call, outcome string) error {
	supplied := c.Args.Has("password-file")
	if supplied {
		s.hidePassword()
	}
	if s.Java != nil && !s.brief {
		defer c.Notef("%s", idempotenceNotice) // follows the settings
	}

	if c.JSON && s.dir != "" {
		return c.PrintJSON(clientSettings{User: s.User, Mechanism: s.Mechanism, Access: s.Access, Files: s.Files, Revoked: s.Revoked})
	}
	if c.JSON {
		return c.PrintJSON(s)
	}

	var text strings.Builder
	fmt.Fprintln(&text, outcome)
	for _, line := range s.Access {
		fmt.Fprintf(&text, "  %s\n", line)
	}

	if s.dir != "" {
		fmt.Fprintf(&text, "The settings, with the password, are in %s:\n", s.dir)
		for _, f := range s.files() {
			fmt.Fprintf(&text, "  %-31s %s\n", f.name, f.purpose)
		}
	} else {
		if supplied {
			fmt.Fprintf(&text, "The %s password is that of --password-file, and is not shown.\n", s.Mechanism)
		} else {
			fmt.Fprintf(&text, "The %s password is shown only now: %s\n", s.Mechanism, s.Password)
		}
	}

	if s.dir == "" && !s.brief {
		for _, f := range s.files() {
			fmt.Fprintf(&text, "\n# %s: %s\n%s", f.name, f.purpose, f.text)
		}
	}
	if s.Java == nil {
		fmt.Fprintln(&text, "There are no client settings, because this command did not connect to a SASL listener.")
	}

	_, err := io.WriteString(c.Out, text.String())
	return err
}

// awaitLogin returns once the settings log in at every broker, so that a script can use them at once.
func (u *usersCall) awaitLogin(s *clientSettings) {
	if s.Java == nil {
		return
	}
	ctx, cancel := context.WithTimeout(u.Context, loginWait)
	defer cancel()
	var failure error
	for {
		err := logInEverywhere(ctx, s.reachable, s.Java)
		if err == nil {
			return
		}
		if ctx.Err() == nil {
			failure = err
		}
		if !pacing.Sleep(ctx, 200*time.Millisecond) {
			fmt.Fprintf(u.Err, "Warning: the password is set, but the login of %s with %s could not be confirmed at one of the brokers: %s\n",
				s.User, s.Mechanism, cli.ErrorText(cmp.Or(failure, err)))
			return
		}
	}
}

func logInEverywhere(ctx context.Context, servers string, props map[string]string) error {
	k, err := clientconn.Open(clientconn.Config{Servers: servers, Properties: props}, kgo.WithContext(ctx))
	if err != nil {
		return err
	}
	defer k.Close()
	request := func() *kmsg.MetadataRequest { return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}} }
	cluster, err := request().RequestWith(ctx, k)
	if err != nil {
		return err
	}
	for _, broker := range cluster.Brokers {
		if _, err := request().RequestWith(ctx, k.Broker(int(broker.NodeID))); err != nil {
			return fmt.Errorf("broker %d: %w", broker.NodeID, err)
		}
	}
	return nil
}
