import java.io.*;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.function.Function;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataImage;
import org.apache.kafka.coordinator.group.api.streams.assignor.*;
import org.apache.kafka.coordinator.group.streams.StreamsTopology;
import org.apache.kafka.coordinator.group.streams.assignor.*;
import org.apache.kafka.coordinator.group.streams.topics.InternalTopicManager;
import org.slf4j.helpers.NOPLogger;

/** Responds to each line of its input with a decision of Kafka's group coordinator. The Go tests describe the lines. */
public class StreamsOracle {
    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines()
            .map(line -> args[0].equals("sizes") ? sizes(line) : spread(line))
            .forEach(System.out::println);
    }

    /** Implements an interface of which only one method is called. */
    static <T> T implement(Class<T> type, String name, Function<Object[], Object> body) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (self, method, args) -> {
            if (!method.getName().equals(name)) {
                throw new UnsupportedOperationException(method.getName());
            }
            return body.apply(args);
        }));
    }

    /** Only the source topics exist, and the last digit of a name is the partition count. */
    static Optional<CoordinatorMetadataImage.TopicMetadata> topic(String name) {
        if (!name.startsWith("in")) {
            return Optional.empty();
        }
        int partitions = name.charAt(name.length() - 1) - '0';
        return Optional.of(implement(CoordinatorMetadataImage.TopicMetadata.class, "partitionCount", args -> partitions));
    }

    static String sizes(String line) {
        var bytes = new ByteBufferAccessor(ByteBuffer.wrap(HexFormat.of().parseHex(line)));
        var topology = StreamsTopology.fromHeartbeatRequest(new StreamsGroupHeartbeatRequestData(bytes, (short) 1).topology());
        var image = implement(CoordinatorMetadataImage.class, "topicMetadata", args -> topic((String) args[0]));
        var configured = InternalTopicManager.configureTopics(NOPLogger.NOP_LOGGER, "g", "m", 0, topology, image, Time.SYSTEM);
        var out = new StringBuilder("status " + configured.topicConfigurationException().get().status().code());
        new TreeMap<>(configured.internalTopicsToBeCreated()).forEach((name, t) -> out.append(" " + name + "=" + t.numPartitions()));
        return out.toString();
    }

    /** Two subtopologies, of which the second has state. */
    record Counting(int partitions) implements TopologyDescriber {
        public List<String> subtopologies() { return List.of("0", "1"); }
        public int maxNumInputPartitions(String id) { return partitions; }
        public boolean isStateful(String id) { return id.equals("1"); }
    }

    static String spread(String line) {
        String[] words = line.split(" ");
        var topology = new Counting(Integer.parseInt(words[0]));
        var configs = new AssignmentConfigsImpl(Integer.parseInt(words[1]), List.of());
        Map<String, MemberAssignment> target = Map.of();
        Map<String, Map<Integer, Long>> disks = new HashMap<>();
        var out = new StringJoiner(" ");
        for (int step = 2; step < words.length; step++) {
            Map<String, MemberMetadataAndStateImpl> members = new HashMap<>();
            for (String id : words[step].split(",")) {
                String process = id.substring(0, 1);
                var had = target.getOrDefault(id, new MemberAssignment(Map.of(), Map.of()));
                var offsets = Map.of("1", disks.computeIfAbsent(process, p -> new HashMap<>()));
                members.put(id, new MemberMetadataAndStateImpl(Optional.empty(), Optional.empty(), process, Map.of(),
                    had.activeTasks(), had.standbyTasks(), Map.of(), offsets, Map.of()));
            }
            target = new StickyTaskAssignor().assign(new GroupSpecImpl(members, configs), topology).members();
            var tasks = new StringJoiner(",");
            for (String sub : topology.subtopologies()) {
                for (int p = 0; p < topology.partitions(); p++) {
                    String holders = holders(target, MemberAssignment::activeTasks, sub, p) + holders(target, MemberAssignment::standbyTasks, sub, p);
                    tasks.add(holders);
                    if (topology.isStateful(sub)) {
                        for (String process : holders.split("")) {
                            disks.get(process).put(p, (long) step);
                        }
                    }
                }
            }
            out.add(tasks.toString());
        }
        return out.toString();
    }

    static String holders(Map<String, MemberAssignment> target, Function<MemberAssignment, Map<String, Set<Integer>>> role, String sub, int p) {
        var out = new StringBuilder();
        new TreeMap<>(target).forEach((id, tasks) -> {
            if (role.apply(tasks).getOrDefault(sub, Set.of()).contains(p)) {
                out.append(id.charAt(0));
            }
        });
        return out.toString();
    }
}
