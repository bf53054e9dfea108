import com.squareup.wire.schema.Location;
import com.squareup.wire.schema.internal.parser.ProtoParser;
import java.nio.file.Files;
import java.nio.file.Path;

/** Parses .proto files as Confluent's Java serializers do, and prints each that fails. */
public class WireParse {
  public static void main(String[] files) throws Exception {
    for (String file : files) {
      String text = Files.readString(Path.of(file));
      try {
        ProtoParser.Companion.parse(Location.get(file), text);
      } catch (IllegalStateException e) {
        System.out.println(e.getMessage() + "\n" + text);
      }
    }
  }
}
