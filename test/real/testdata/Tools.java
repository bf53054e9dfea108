import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;

import org.apache.kafka.common.utils.Exit;

/**
 * Runs a main method for each line of standard input: the class and its arguments, separated by tabs.
 * After each it prints 0 for success or 1 for failure, and a byte 4.
 */
public class Tools {
    static final class Exited extends Error {
    }

    static volatile Integer status;

    public static void main(String[] args) throws Exception {
        Exit.setExitProcedure((code, message) -> {
            if (status == null) { // a tool may catch Exited and exit again
                status = code;
            }
            throw new Exited();
        });
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = lines.readLine()) != null; ) {
            String[] words = line.split("\t");
            status = null;
            try {
                Class.forName(words[0]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            } catch (InvocationTargetException e) {
                if (!(e.getCause() instanceof Exited)) {
                    status = 1;
                    e.getCause().printStackTrace();
                }
            }
            System.out.print(status == null || status == 0 ? "0\4" : "1\4");
            System.out.flush();
        }
    }
}
