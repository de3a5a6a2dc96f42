package dev.stardust.ops.api;

import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.util.HexFormat;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * The token that grants access to {@code /metrics} only. It is derived from the API token, so all nodes of a cluster
 * accept it without storing another secret.
 */
public final class MetricsToken {
    private static final String ALGORITHM = "HmacSHA256";

    private MetricsToken() {}

    /** The result must stay the same in later versions, because users store it in their Prometheus configuration. */
    public static String of(String apiToken) {
        try {
            Mac mac = Mac.getInstance(ALGORITHM);
            mac.init(new SecretKeySpec("stardust metrics".getBytes(StandardCharsets.UTF_8), ALGORITHM));
            return HexFormat.of().formatHex(mac.doFinal(apiToken.getBytes(StandardCharsets.UTF_8)));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("every JDK has " + ALGORITHM, e);
        }
    }
}
