import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** Writes transactions until standard input ends. Two groups must get each record once, in order. */
public class Load {
    static final int PARTITIONS = 3, PATIENCE_MS = 900_000;
    static final long END = -1;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        Thread input = new Thread(() -> new Scanner(System.in).hasNext());
        input.start();
        for (String protocol : List.of("classic", "consumer")) new Thread(() -> consume(args[0], protocol)).start();
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "transactional.id", "java",
            "transaction.timeout.ms", PATIENCE_MS, "max.block.ms", PATIENCE_MS, "delivery.timeout.ms", PATIENCE_MS);
        try (var producer = new KafkaProducer<>(config, new LongSerializer(), new LongSerializer())) {
            producer.initTransactions();
            boolean last = false;
            for (long n = 0; !last; n++) {
                last = !input.isAlive();
                producer.beginTransaction();
                for (int p = 0; p < PARTITIONS; p++) producer.send(new ProducerRecord<>("java", p, last ? END : 0L, n));
                input.join(200);
                producer.commitTransaction();
            }
        }
    }

    static void consume(String servers, String protocol) {
        Map<String, Object> config = Map.of("bootstrap.servers", servers, "group.id", "java-" + protocol,
            "group.protocol", protocol, "isolation.level", "read_committed", "auto.offset.reset", "earliest",
            "enable.auto.commit", false, "default.api.timeout.ms", PATIENCE_MS, "max.poll.interval.ms", PATIENCE_MS);
        try (var consumer = new KafkaConsumer<>(config, new LongDeserializer(), new LongDeserializer())) {
            // The client may rejoin after an outage, in which its last asynchronous commit has failed.
            consumer.subscribe(List.of("java"), new ConsumerRebalanceListener() {
                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}

                public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                    consumer.commitSync();
                }
            });
            long[] next = new long[PARTITIONS];
            for (int ended = 0; ended < PARTITIONS; ) {
                var records = consumer.poll(Duration.ofSeconds(1));
                for (var r : records) {
                    long expected = next[r.partition()]++;
                    if (r.value() != expected) throw new AssertionError(protocol + " expected " + expected + " in " + r);
                    if (r.partition() == 0 && r.value() == 3) System.out.println(protocol + " is consuming");
                    if (r.key() == END) ended++;
                }
                if (!records.isEmpty()) consumer.commitAsync();
            }
            consumer.commitSync();
        }
    }
}
