import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.FileInputStream;
import java.nio.ByteBuffer;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.protocol.ByteBufferAccessor;

/** Decodes the response bodies in a file, and prints a line for each: "read", "unknown", or the exception. */
public class ReadResponses {
    public static void main(String[] args) throws Exception {
        try (var in = new DataInputStream(new BufferedInputStream(new FileInputStream(args[0])))) {
            while (in.available() > 0) {
                short key = in.readShort();
                short version = in.readShort();
                System.out.println(read(key, version, ByteBuffer.wrap(in.readNBytes(in.readInt()))));
            }
        }
    }

    static String read(short key, short version, ByteBuffer body) {
        for (ApiMessageType type : ApiMessageType.values()) {
            if (type.apiKey() != key || version < type.lowestSupportedVersion() || version > type.highestSupportedVersion(true)) {
                continue;
            }
            try {
                type.newResponse().read(new ByteBufferAccessor(body), version);
                return body.hasRemaining() ? body.remaining() + " bytes are left" : "read";
            } catch (RuntimeException e) {
                return e.toString().replace('\n', ' ');
            }
        }
        return "unknown";
    }
}
