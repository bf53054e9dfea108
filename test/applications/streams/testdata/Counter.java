import java.time.Duration;
import java.util.Properties;
import java.util.TreeSet;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsMetadata;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.processor.StandbyUpdateListener;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.state.Stores;

/**
 * Counts the values of the topic "words" into "counts", exactly once, with Kafka Streams 4.4: Counter PROPERTY=VALUE...
 * It prints what an interactive query would find at each instance, whenever that changes, and why a standby ends.
 */
public class Counter {
    /** With the property "table", the words first pass through a join with that topic. */
    static KStream<String, String> words(StreamsBuilder b, String table) {
        Consumed<String, String> strings = Consumed.with(Serdes.String(), Serdes.String());
        if (table == null) {
            return b.stream("words", strings);
        }
        KTable<String, String> rows = b.table(table, strings, Materialized.as(Stores.inMemoryKeyValueStore("rows")));
        return b.stream("words", strings)
            .selectKey((key, word) -> word)
            .leftJoin(rows, (word, row) -> word, Joined.with(Serdes.String(), Serdes.String(), Serdes.String()));
    }

    public static void main(String[] args) throws InterruptedException {
        Properties p = new Properties();
        p.put("application.id", "counter");
        p.put("processing.guarantee", "exactly_once_v2");
        p.put("commit.interval.ms", "200");
        p.put("producer.transaction.timeout.ms", "20000");
        for (String arg : args) {
            p.put(arg.split("=", 2)[0], arg.split("=", 2)[1]);
        }
        StreamsBuilder b = new StreamsBuilder();
        words(b, (String) p.remove("table"))
            .groupBy((key, word) -> word, Grouped.with("by-word", Serdes.String(), Serdes.String()))
            .count(Materialized.as(Stores.inMemoryKeyValueStore("totals")))
            .toStream()
            .mapValues(n -> Long.toString(n))
            .to("counts", Produced.with(Serdes.String(), Serdes.String()));
        KafkaStreams streams = new KafkaStreams(b.build(), p);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        streams.setStandbyUpdateListener(new StandbyUpdateListener() {
            public void onUpdateStart(TopicPartition changelog, String store, long offset) {}

            public void onBatchLoaded(TopicPartition changelog, String store, TaskId task, long offset, long size, long end) {}

            public void onUpdateSuspended(TopicPartition changelog, String store, long offset, long end, SuspendReason reason) {
                System.out.println("standby " + reason);
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(Duration.ofMinutes(1))));
        streams.start();
        for (String shown = ""; ; Thread.sleep(200)) {
            if (streams.state() != KafkaStreams.State.RUNNING) {
                continue;
            }
            TreeSet<String> hosts = new TreeSet<>();
            for (StreamsMetadata m : streams.metadataForAllStreamsClients()) {
                hosts.add(m.host() + " " + m.topicPartitions().size() + "+" + m.standbyTopicPartitions().size());
            }
            if (!hosts.toString().equals(shown)) {
                shown = hosts.toString();
                System.out.println("hosts " + shown);
            }
        }
    }
}
