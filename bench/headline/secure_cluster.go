//go:build linux

package main

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	// application is the user of the workloads. It is no super user, so its requests are checked against ACLs.
	application = "application"
	scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"
)

// promptDeletion keeps the files of one round out of the next.
var promptDeletion = []string{"log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=100"}

// kafkaOnInit has the JAAS entry that Kafka requires, and then what Barnabas does by default.
var kafkaOnInit = []string{
	"listener.name.client.scram-sha-512.sasl.jaas.config=" + scramModule + " required;",
	"ssl.cipher.suites=TLS_AES_128_GCM_SHA256",
	"socket.send.buffer.bytes=-1",
	"socket.receive.buffer.bytes=-1",
	"replica.socket.receive.buffer.bytes=-1",
	"group.initial.rebalance.delay.ms=0",
}

// secureCluster is three nodes that run the files of barnabas init.
type secureCluster struct {
	name       string
	binary     string   // runs init, and the nodes unless they are Kafka's
	properties []string // added to each server.properties
	fsyncDelay time.Duration
}

func isKafka(system string) bool { return system == kafka4 || system == kafkaFsync }

func (c secureCluster) systems(r *runner) []*system {
	clientPort := port(r.newAddr())
	r.port += 2 // the controller's and the internal listener
	s := &system{name: c.name, jvm: isKafka(c.name), firstID: 1, dir: filepath.Join(r.dir, clientPort), launch: c.launch}
	for id := 1; id <= clusterSize; id++ {
		s.brokers = append(s.brokers, &process{
			addr:       fmt.Sprintf("127.0.0.%d:%s", id, clientPort),
			dir:        filepath.Join(s.dir, fmt.Sprint("node-", id)),
			args:       []string{c.binary, "start", "server.properties"},
			fsyncDelay: c.fsyncDelay,
		})
	}
	return []*system{s}
}

func (c secureCluster) launch(ctx context.Context, s *system) error {
	command := exec.CommandContext(ctx, c.binary, "init", "--nodes", strings.Join(s.addrs(), ","), "--out", s.dir)
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("barnabas init: %w: %s", err, out)
	}
	ca, err := os.ReadFile(filepath.Join(s.dir, "ca.pem"))
	if err != nil {
		return err
	}
	_, password, _ := strings.Cut(field(filepath.Join(s.dir, "admin.properties"), "sasl.jaas.config"), "password=")
	password = strings.Trim(password, `";`)
	admin := login(ca, "admin", password)
	s.password = rand.Text()
	s.clientOptions = append(login(ca, application, s.password), kgo.SeedBrokers(s.addrs()...))

	properties := slices.Concat(promptDeletion, c.properties)
	for _, p := range s.brokers {
		text, err := os.ReadFile(filepath.Join(p.dir, "server.properties"))
		if err != nil {
			return err
		}
		p.files = map[string]string{"server.properties": string(text) + "\n" + strings.Join(properties, "\n")}
		p.ready = listsBrokers(clusterSize, admin...)
		if s.jvm {
			p.runKafka4()
			p.format = append(p.format, "--add-scram", "SCRAM-SHA-512=[name=admin,password="+password+"]")
		}
	}
	// No node is ready without the others.
	starting, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	err = together(clusterSize, func(i int) error {
		err := s.brokers[i].install(starting)
		if err == nil {
			err = s.brokers[i].start(starting)
		}
		if err != nil {
			fail(err)
		}
		return err
	})
	if err != nil {
		return context.Cause(starting)
	}
	if err := createApplication(ctx, s, admin); err != nil {
		return fmt.Errorf("creating a user: %w", err)
	}
	return nil
}

func login(ca []byte, user, password string) []kgo.Opt {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return []kgo.Opt{
		kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()),
	}
}

// javaLogin returns the properties with which a Java client connects as the application.
func (s *system) javaLogin() []string {
	return []string{
		"bootstrap.servers=" + strings.Join(s.addrs(), ","),
		"security.protocol=SASL_SSL",
		"ssl.truststore.type=PEM",
		"ssl.truststore.location=" + filepath.Join(s.dir, "ca.pem"),
		"sasl.mechanism=SCRAM-SHA-512",
		fmt.Sprintf("sasl.jaas.config=%s required username=%q password=%q;", scramModule, application, s.password),
	}
}

// createApplication returns once every node knows the user and its ACLs.
func createApplication(ctx context.Context, s *system, adminLogin []kgo.Opt) error {
	admin := newClient(s.addr(), adminLogin...)
	defer admin.Close()
	const scramSHA512, iterations = 2, 4096
	salt := []byte(rand.Text())
	user := kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
		Name:           application,
		Mechanism:      scramSHA512,
		Iterations:     iterations,
		Salt:           salt,
		SaltedPassword: must(pbkdf2.Key(sha512.New, s.password, salt, iterations, sha512.Size)),
	}}}
	acls := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{
		allow(kmsg.ACLResourceTypeTopic, kmsg.ACLResourcePatternTypePrefixed, namePrefix),
		allow(kmsg.ACLResourceTypeGroup, kmsg.ACLResourcePatternTypePrefixed, namePrefix),
		allow(kmsg.ACLResourceTypeTransactionalId, kmsg.ACLResourcePatternTypePrefixed, namePrefix),
		allow(kmsg.ACLResourceTypeCluster, kmsg.ACLResourcePatternTypeLiteral, "kafka-cluster"), // to elect leaders
	}}
	err := await(ctx, func() error { // a new cluster may have no controller yet
		altered, err := user.RequestWith(ctx, admin)
		if err != nil {
			return err
		}
		created, err := acls.RequestWith(ctx, admin)
		if err != nil {
			return err
		}
		for _, result := range created.Results {
			err = errors.Join(err, kerr.ErrorForCode(result.ErrorCode))
		}
		return errors.Join(err, kerr.ErrorForCode(altered.Results[0].ErrorCode))
	})
	if err != nil {
		return err
	}
	c := s.client()
	defer c.Close()
	return together(clusterSize, func(i int) error {
		return await(ctx, func() error { return hasACLs(ctx, c.SeedBrokers()[i], len(acls.Creations)) })
	})
}

func allow(resource kmsg.ACLResourceType, pattern kmsg.ACLResourcePatternType, name string) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType:        resource,
		ResourceName:        name,
		ResourcePatternType: pattern,
		Principal:           "User:" + application,
		Host:                "*",
		Operation:           kmsg.ACLOperationAll,
		PermissionType:      kmsg.ACLPermissionTypeAllow,
	}
}

func hasACLs(ctx context.Context, node *kgo.Broker, resources int) error {
	request := kmsg.DescribeACLsRequest{
		ResourceType:        kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation:           kmsg.ACLOperationAny,
		PermissionType:      kmsg.ACLPermissionTypeAny,
	}
	response, err := request.RequestWith(ctx, node)
	if err == nil && len(response.Resources) < resources {
		return errors.New("a node lacks ACLs")
	}
	return err
}
