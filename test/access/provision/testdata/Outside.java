import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** Writes a record to each partition of orders with a java.properties, and reads those records in its group. */
public class Outside {
    public static void main(String[] args) throws Exception {
        var settings = new Properties();
        settings.load(new FileReader(args[0]));
        settings.put("auto.offset.reset", "earliest");

        // On a busy machine, a cold JVM can need longer for TLS and SCRAM than the file allows.
        settings.put("socket.connection.setup.timeout.ms", "60000");
        settings.put("socket.connection.setup.timeout.max.ms", "60000");
        settings.put("max.block.ms", "180000");

        var unread = new HashSet<String>();
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (var info : producer.partitionsFor("orders")) {
                var value = "java-" + info.partition();
                producer.send(new ProducerRecord<String, String>("orders", info.partition(), null, value)).get();
                unread.add(value);
            }
        }

        int written = unread.size();
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (!unread.isEmpty()) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> unread.remove(record.value()));
            }
        }
        System.out.println("java read " + written);
    }
}
