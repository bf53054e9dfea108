package simulation

import (
	"fmt"
	"testing"
	"time"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The machine that dies also leads the transaction's partition. The transaction uses the older
// protocol, whose markers are not abandoned once they are sent.
//
//race:both divides its variants
func TestANewCoordinatorCompletesThePreparedCommitOfADeadMachine(t *testing.T) {
	for i, role := range []string{"controller", "before the controller", "after the controller"} {
		if !inThisRun(i == 0) {
			continue
		}
		t.Run(role, func(t *testing.T) {
			onBackedUpCluster(t, func(x backedUp) error {
				return x.loseCoordinatorDuringCommit((x.w.tree.controller()+2-int32(i))%3 + 1)
			})
		})
	}
}

func (x backedUp) loseCoordinatorDuringCommit(victim int32) error {
	const within = 6 * time.Second
	successor := victim%3 + 1
	if x.transactional() == nil || !x.reassignTo(topicname.Transactions, victim, successor, successor%3+1) {
		return errReported
	}
	s, tp := x.transactional(), wire.TopicPartition{Topic: "t", Partition: victim - 1}
	if err := x.produceInTransaction(s, tp, &transaction{}); err != nil {
		return err
	}
	if _, err := x.commit(s); err != nil {
		return err
	}
	x.w.machines[victim-1].current().net.pause(time.Minute)
	wait(x.ctx, within)
	describe := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{x.name}}
	r := call[*kmsg.DescribeTransactionsResponse](x.client, successor, describe)
	if r == nil || r.TransactionStates[0].State != "CompleteCommit" {
		return fmt.Errorf("after %v, broker %d describes the transaction as %+v", within, successor, r)
	}
	return nil
}
