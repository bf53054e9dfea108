package configs

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"hash"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	scram "barnabas/internal/security"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/zkadmin"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// zookeeperDeprecated has the words of Kafka's script, because they are part of standard output.
const zookeeperDeprecated = `Warning: --zookeeper is deprecated and will be removed in a future version of Kafka.
Use --bootstrap-server instead to specify a broker to connect to.`

// configsOld is kafka-configs as it was up to 2.8: it reads and writes the
// nodes in ZooKeeper. It is still the way to store SCRAM credentials and
// passwords before the brokers that need them can start.
func configsOld(ctx context.Context, c *cli.Call, zk *zookeeper.Client, list []entity) error {
	if !c.JSON {
		fmt.Fprintln(c.Out, zookeeperDeprecated)
	}
	if c.Args.Has("describe") {
		return describeConfigsOld(ctx, c, zk, list)
	}
	if !c.Args.Has("alter") {
		return cli.ErrUnhandledAction
	}

	change, err := readChange(c, list[0].kind)
	if err != nil {
		return err
	}
	add, remove := change.set, change.remove

	e := oldEntity(list)
	props, err := zkadmin.ReadConfig(ctx, zk, e)
	if err != nil {
		return err
	}
	if e.Type == znode.TopicEntity {
		if _, exists, err := zk.Exists(ctx, znode.TopicPath(e.Name)); err != nil || !exists {
			return errors.Join(err, cli.Errorf("Topic %q does not exist.", e.Name))
		}
	}

	switch e.Type {
	case znode.UserEntity:
		err = encodeCredentials(add)
	case znode.BrokerEntity:
		err = prepareBroker(ctx, zk, e, add)
	}
	if err != nil {
		return err
	}

	if err := missing(remove, func(key string) bool { _, ok := props[key]; return ok }); err != nil {
		return err
	}
	if err := Caution(c, change.warnings); err != nil {
		return err
	}

	maps.Copy(props, add)
	for _, key := range remove {
		delete(props, key)
	}
	if err := zkadmin.WriteConfig(ctx, zk, e, props, c.DryRun()); err != nil {
		if _, ok := errors.AsType[config.Errors](err); ok {
			return cli.Terse("%s", cli.ErrorText(err))
		}
		return err
	}

	if c.DryRun() {
		PreviewChanges(c, oldName(e), add, remove)
		return c.EndDryRun(nil)
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"updated": e.EntityPath()})
	}
	fmt.Fprintf(c.Out, "Completed updating config for entity: %s.\n", oldName(e))
	return nil
}

// oldEntity is the node that a command line names. Users and clients together
// are a client of a user.
func oldEntity(list []entity) znode.ConfigEntity {
	name := func(e entity) znode.EntityName { return znode.EntityName{Name: e.name, Default: e.all} }
	e := znode.ConfigEntity{Type: znode.EntityType(list[0].kind), EntityName: name(list[0])}
	if len(list) == 2 {
		user, client := list[0], list[1]
		if user.kind != "users" {
			user, client = client, user
		}
		e = znode.UserClientConfig(name(user), name(client))
	}
	return e
}

// oldName writes an entity as ConfigCommand.ConfigEntity.toString does.
func oldName(e znode.ConfigEntity) string {
	one := func(kind string, n znode.EntityName) string {
		if n.Default {
			return "default " + kind
		}
		return kind + " '" + n.Name + "'"
	}
	kinds := map[znode.EntityType]string{znode.UserEntity: "user-principal", znode.ClientEntity: "client-id", znode.TopicEntity: "topic"}
	kind := kinds[e.Type]
	if kind == "" {
		kind = string(e.Type)
	}
	s := one(kind, e.EntityName)
	if e.HasClient {
		s += ", " + one("client-id", e.Client)
	}
	return s
}

func describeConfigsOld(ctx context.Context, c *cli.Call, zk *zookeeper.Client, list []entity) error {
	entities, err := oldEntities(ctx, zk, list)
	if err != nil {
		return err
	}

	reports := []map[string]any{}
	everyUser := len(list) == 1 && list[0].kind == "users" && !list[0].given
	all, readErr := zkadmin.ReadConfigs(ctx, zk, entities)
	for n, props := range all {
		e := entities[n]
		if everyUser && len(props) == 0 {
			continue // only its clients have something
		}

		reports = append(reports, map[string]any{"entity": e.EntityPath(), "configs": props})
		if c.JSON {
			continue
		}

		keys := cli.SortedKeys(props)
		cli.HashOrder(keys, len(keys))
		for i, key := range keys {
			keys[i] = key + "=" + props[key]
		}
		fmt.Fprintf(c.Out, "Configs for %s are %s\n", oldName(e), strings.Join(keys, ","))
	}
	if readErr != nil {
		return readErr
	}

	if c.JSON {
		return c.PrintJSON(map[string]any{"configs": reports})
	}
	return nil
}

// oldEntities are those that a command line names; a type without a name is all
// of it.
func oldEntities(ctx context.Context, zk *zookeeper.Client, list []entity) (found []znode.ConfigEntity, err error) {
	e := oldEntity(list)
	users := []znode.EntityName{e.EntityName}
	root := list[0]
	if e.HasClient && root.kind != "users" {
		root = list[1]
	}

	if !root.given {
		if users, err = namesIn(ctx, zk, znode.ConfigPath(e.Type), e.Type); err != nil {
			return nil, err
		}
	}

	for _, user := range users {
		one := e
		one.EntityName = user
		if !e.HasClient {
			found = append(found, one)
			continue
		}

		clients := []znode.EntityName{e.Client}
		if slices.ContainsFunc(list, func(e entity) bool { return e.kind == "clients" && !e.given }) {
			if clients, err = namesIn(ctx, zk, znode.UserClientsPath(user), znode.ClientEntity); err != nil {
				return nil, err
			}
		}
		for _, client := range clients {
			one.Client = client
			found = append(found, one)
		}
	}
	return found, nil
}

func namesIn(ctx context.Context, zk *zookeeper.Client, path string, kind znode.EntityType) (names []znode.EntityName, err error) {
	children, _, err := zk.Children(ctx, path)
	if errors.Is(err, jute.ErrNoNode) {
		return nil, nil
	}
	slices.Sort(children)
	for _, child := range children {
		if n, err := znode.ParseEntityName(kind, child); err == nil {
			names = append(names, n)
		}
	}
	return names, err
}

// encodeCredentials puts the credentials in the place of passwords:
// "iterations=8192,password=secret" becomes what brokers check against.
func encodeCredentials(add map[string]string) error {
	for _, m := range scram.SCRAMs {
		value, ok := add[m.Name]
		if !ok {
			continue
		}
		password, iterations, err := parseCredential(m.Name, value)
		if err != nil {
			return err
		}
		h := map[string]func() hash.Hash{"SCRAM-SHA-256": sha256.New, "SCRAM-SHA-512": sha512.New}[m.Name]
		salt := []byte(rand.Text())
		salted, err := pbkdf2.Key(h, password, salt, int(iterations), h().Size())
		if err != nil {
			return err
		}
		credential := m.Credential(salt, salted, iterations)
		add[m.Name] = credential.String()
	}
	return nil
}

// prepareBroker rejects changes that a running broker would not notice. It encodes
// passwords with the password.encoder.* properties among those to be added, which are
// not stored.
func prepareBroker(ctx context.Context, zk *zookeeper.Client, e znode.ConfigEntity, add map[string]string) error {
	brokers, err := zkadmin.Brokers(ctx, zk)
	if err != nil || len(add) == 0 {
		return err
	}

	encoder := map[string]string{}
	var passwords []string
	for _, key := range cli.SortedKeys(add) {
		switch {
		case strings.HasPrefix(key, "password.encoder."):
			encoder[key] = add[key]
			delete(add, key)
		case config.IsPassword(key):
			passwords = append(passwords, key)
		}
	}

	for _, b := range brokers {
		if e.Default || cli.Itoa(b.ID) == e.Name {
			return cli.Terse("Broker %d is running, and --zookeeper is only for brokers that are stopped. Use --bootstrap-server to change %s.",
				b.ID, strings.Join(cli.SortedKeys(add), ", "))
		}
	}

	broker, err := config.NewBroker(encoder)
	if err != nil {
		return err
	}
	encoded, err := broker.EncodePasswords(add)
	if errors.Is(err, config.ErrNoSecret) {
		return cli.Terse("To encrypt %s, add the broker's password.encoder.secret to the same --add-config. It is not stored.", strings.Join(passwords, ", "))
	}
	if err != nil {
		return err
	}
	maps.Copy(add, encoded)
	return nil
}
