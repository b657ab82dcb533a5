import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads lines of base64 fields (pattern, replacement, texts), and prints what java.util.regex makes of each text. */
public class Patterns {
  static String decode(String field) {
    return new String(Base64.getDecoder().decode(field), StandardCharsets.UTF_8);
  }

  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    StringBuilder output = new StringBuilder();
    for (String line; (line = input.readLine()) != null; output.append('\n')) {
      String[] fields = line.split(" ", -1);
      StringBuilder results = new StringBuilder();
      try {
        Pattern pattern = Pattern.compile(decode(fields[0]));
        for (int at = 2; at < fields.length; at++) {
          String text = decode(fields[at]);
          Matcher matcher = pattern.matcher(text);
          String result = matcher.matches() + ":" + matcher.replaceFirst(decode(fields[1]));
          results.append(Base64.getEncoder().encodeToString(result.getBytes(StandardCharsets.UTF_8))).append(' ');
        }
        output.append(results);
      } catch (RuntimeException error) {
        output.append("!");
      }
    }
    System.out.print(output);
  }
}
