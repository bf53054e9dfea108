import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes a record, and prints what it reads until its login fails. It then tries to write another.
 *
 * Arguments: FILE TOPIC
 */
public class UntilRevoked {
    public static void main(String[] args) throws Exception {
        var settings = new Properties();
        settings.load(new FileReader(args[0]));
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.send(new ProducerRecord<>(args[1], "java")).get();
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        var partition = new TopicPartition(args[1], 0);
        consumer.assign(List.of(partition));
        consumer.seek(partition, 0);
        try {
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> System.out.println("read " + record.value()));
            }
        } catch (AuthenticationException e) {
            System.out.println("cannot read");
        }
        System.in.read(); // the test says when every broker has applied the revocation
        try {
            producer.send(new ProducerRecord<>(args[1], "stolen")).get(2, TimeUnit.SECONDS);
        } catch (ExecutionException | TimeoutException e) {
            System.out.println("cannot write");
        }
    }
}
