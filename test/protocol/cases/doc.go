// Package cases holds behaviour that people filed bugs about, in Kafka and in
// similar brokers. Each case runs on Barnabas, and on Apache Kafka 3.9.1 if the results
// are compared or in make test-release. Both must give the right value. Where Kafka itself is wrong or
// poor the case says so and only Barnabas is held to the better one.
//
// Those about groups and transactions stand beside the tests of their kind:
//
//	fencing of transactional producers   test/applications/transactions TestFencing, TestEpochsThatGoBack; with real
//	                                     producers TestANewerProducerFencesTheOlder, TestCopiesAreExact
//	MEMBER_ID_REQUIRED and bad joins     test/applications/groups TestCases; with real clients TestMembersShareARecordStream
//	rebalances that never end            test/applications/groups TestCases; with real clients
//	                                     TestAStalledMemberIsLeftOut, TestGroupsOfManyMembersAndPartitions
//	the bytes of __consumer_offsets      test/applications/groups TestCases; read by Kafka's own programs in
//	                                     TestKafkasFormattersReadCommits, TestCoordinatorMovesBetweenKafkaAndBarnabas
package cases
