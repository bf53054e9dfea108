//go:build interop

package startup

import (
	"os"
	"testing"
)

//tier:release runs a cluster for a rarer case
func TestImportFindsNodesThatWouldRejectEachOther(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	recorded := os.DirFS("../../../internal/launch/kraft/testdata/4.4")
	must(t, os.CopyFS(s.expand("{dir}/data/__cluster_metadata-0"), recorded))
	s.write("data/meta.properties", "version=1\nnode.id=1\ncluster.id=c\n")
	s.write("server.properties", kraftFile+`controller.quorum.voters=1@{addr2},2@127.0.0.1:2,3@127.0.0.1:3
		authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
		allow.everyone.if.no.acl.found=true`)
	const dryRun = "import-kraft server.properties --dry-run"
	const allowed = " --override controller.listener.allow.unauthenticated=true"
	s.contains(s.fail(dryRun+" --override super.users=User:ANONYMOUS"), "has no authentication", "allow.unauthenticated=true")
	for _, command := range []string{dryRun, "import-kraft server.properties"} {
		s.contains(s.fail(command+allowed), "would not start", "User:ANONYMOUS is not in super.users", "nothing was changed")
	}
	s.contains(s.run(dryRun+allowed+" --override super.users=User:ANONYMOUS"), "found no error")

	// The metadata has replicas on other brokers, which a sole voter with these settings locks out.
	soleVoter := s.expand(" --override super.users=User:ANONYMOUS --override controller.quorum.voters=1@{addr2}")
	s.contains(s.fail(dryRun+soleVoter), "would not start", "the controller listener is not opened")
}
