import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Takes the orders that fsync_clients_test.go describes. It uses only what Kafka 0.8.2 has too. */
public class Rounds {
    static final Map<String, KafkaProducer<byte[], byte[]>> producers = new HashMap<>();

    public static void main(String[] args) throws Exception {
        var orders = new BufferedReader(new InputStreamReader(System.in));
        for (String order; (order = orders.readLine()) != null; ) {
            if (order.equals("close")) {
                producers.values().forEach(KafkaProducer::close);
                producers.clear();
            } else {
                send(order.split(" "));
            }
            System.out.println("done");
        }
    }

    static void send(String[] words) throws Exception {
        String brokers = words[0], acks = words[1], topic = words[2];
        int partitions = Integer.parseInt(words[3]), first = Integer.parseInt(words[4]);
        int turns = Integer.parseInt(words[5]), records = Integer.parseInt(words[6]);
        var producer = producers.computeIfAbsent(brokers, key -> new KafkaProducer<>(
            Map.<String, Object>of("bootstrap.servers", brokers, "acks", acks, "linger.ms", records == 1 ? "0" : "5"),
            new ByteArraySerializer(), new ByteArraySerializer()));

        var delivered = new Semaphore(0);
        Callback count = (metadata, error) -> {
            if (error != null) {
                error.printStackTrace();
                Runtime.getRuntime().halt(1);
            }
            delivered.release();
        };

        var value = new byte[100];
        for (int turn = first; turn < first + turns; turn++) {
            for (int i = 0; i < records; i++) {
                var sent = producer.send(new ProducerRecord<byte[], byte[]>(topic, turn % partitions, null, value), count);
                if (records == 1) {
                    sent.get();
                }
            }
        }
        delivered.acquire(turns * records);
    }
}
