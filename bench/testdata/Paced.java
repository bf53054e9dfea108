import java.nio.file.*;
import java.util.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Paced PROPERTIES TOPIC PAYLOADS measures the latency of Kafka's producer. ProducerPerformance cannot: it reports whole
 * milliseconds, and would catch up after each stop. For each line "MILLISECONDS RATE" it sends for that long, and prints
 * "done P50 P99" in milliseconds. RATE is in records a second, or "one" to wait for each record, or "max".
 */
public class Paced {
    static Producer<byte[], byte[]> producer;
    static String topic;
    static List<byte[]> payloads;

    // The producer's thread owns these until flush returns.
    static long[] latencies = new long[1 << 20];
    static int acknowledged;

    public static void main(String[] args) throws Exception {
        Properties properties = new Properties();
        properties.load(Files.newBufferedReader(Path.of(args[0])));
        producer = new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer());
        topic = args[1];
        payloads = Files.readAllLines(Path.of(args[2])).stream().map(String::getBytes).toList();
        producer.partitionsFor(topic);

        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            acknowledged = 0;
            send(in.nextLong() * 1_000_000, in.next());
            Arrays.sort(latencies, 0, acknowledged);
            System.out.println("done " + latencies[acknowledged / 2] / 1e6 + " " + latencies[(int) (acknowledged * 0.99)] / 1e6);
        }
    }

    static void send(long nanos, String rate) throws Exception {
        double interval = rate.equals("one") || rate.equals("max") ? 0 : 1e9 / Double.parseDouble(rate);
        long began = System.nanoTime();
        for (int i = 0; System.nanoTime() - began < nanos; i++) {
            // A latency counts from when its record was due, so that a stall also delays the records behind it.
            long due = interval == 0 ? System.nanoTime() : began + (long) (i * interval);
            while (System.nanoTime() < due) {
                LockSupport.parkNanos(Math.max(due - System.nanoTime(), 250_000));
            }

            var sent = producer.send(new ProducerRecord<>(topic, payloads.get(i % payloads.size())), (metadata, error) -> note(due, error));
            if (rate.equals("one")) {
                sent.get();
            }
        }
        producer.flush();
    }

    static void note(long due, Exception error) {
        if (error != null) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        if (acknowledged == latencies.length) {
            latencies = Arrays.copyOf(latencies, 2 * acknowledged);
        }
        latencies[acknowledged++] = System.nanoTime() - due;
    }
}
