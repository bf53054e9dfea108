import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsSpec;
import org.apache.kafka.common.TopicPartition;

/** Prints a group's offsets in partitions 0 to 2 and 123, with -1 for none: BOOTSTRAP GROUP TOPIC */
public class Committed {
    public static void main(String[] args) throws Exception {
        List<TopicPartition> partitions = Stream.of(0, 1, 2, 123).map(index -> new TopicPartition(args[2], index)).toList();
        var asked = Map.of(args[1], new ListConsumerGroupOffsetsSpec().topicPartitions(partitions));
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            var offsets = admin.listConsumerGroupOffsets(asked).partitionsToOffsetAndMetadata(args[1]).get();
            System.out.println(partitions.stream().map(offsets::get)
                .map(offset -> offset == null ? "-1" : Long.toString(offset.offset()))
                .collect(Collectors.joining(" ")));
        }
    }
}
