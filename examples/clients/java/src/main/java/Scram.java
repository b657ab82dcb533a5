import io.barnabas.v1.*;
import java.io.*;
import java.math.BigInteger;
import java.security.*;
import java.util.*;
import javax.crypto.*;
import javax.crypto.spec.*;

/**
 * Authenticates with SCRAM, which sends no password, and prints a token for BARNABAS_TOKEN. The password is read from
 * standard input.
 *
 * <pre>java -cp target/group.jar Scram HOST:PORT USER &lt; password.txt</pre>
 */
public class Scram {
  public static void main(String[] arguments) throws Exception {
    var password = new BufferedReader(new InputStreamReader(System.in, "UTF-8")).readLine();
    var channel = Connection.to(arguments[0]).build();
    try {
      var node = AuthenticationServiceGrpc.newBlockingStub(channel);
      var nonce = new BigInteger(144, new SecureRandom()).toString(36);
      var first = "n=" + arguments[1].replace("=", "=3D").replace(",", "=2C") + ",r=" + nonce;
      var request = AuthenticateRequest.newBuilder().setMechanism("SCRAM-SHA-512").setMessage("n,," + first);
      var challenge = node.authenticate(request.build());
      var parts = Arrays.stream(challenge.getMessage().split(",")).map(part -> part.substring(2)).toList();
      var iterations = Integer.parseInt(parts.get(2));
      if (!parts.get(0).startsWith(nonce) || iterations < 4096 || iterations > 16384) {
        throw new SecurityException("The server's SCRAM challenge has an invalid nonce or iteration count");
      }
      var salt = Base64.getDecoder().decode(parts.get(1));
      var salted = SecretKeyFactory.getInstance("PBKDF2WithHmacSHA512")
          .generateSecret(new PBEKeySpec(password.toCharArray(), salt, iterations, 512)).getEncoded();
      var last = "c=biws,r=" + parts.get(0);
      var signed = first + "," + challenge.getMessage() + "," + last;
      var proof = sign(salted, "Client Key");
      var signature = sign(MessageDigest.getInstance("SHA-512").digest(proof), signed);
      for (int index = 0; index < proof.length; index++) proof[index] ^= signature[index];
      request.setMessage(last + ",p=" + Base64.getEncoder().encodeToString(proof)).setState(challenge.getState());
      var response = node.authenticate(request.build());
      var expected = Base64.getEncoder().encodeToString(sign(sign(salted, "Server Key"), signed));
      if (!response.getMessage().equals("v=" + expected)) {
        throw new SecurityException("The server's SCRAM signature is invalid, so its identity cannot be verified");
      }
      System.out.println(response.getToken());
    } finally {
      channel.shutdownNow();
    }
  }

  private static byte[] sign(byte[] key, String text) throws GeneralSecurityException {
    var hash = Mac.getInstance("HmacSHA512");
    hash.init(new SecretKeySpec(key, "HmacSHA512"));
    return hash.doFinal(text.getBytes());
  }
}
