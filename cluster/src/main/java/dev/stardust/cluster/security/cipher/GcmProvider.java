package dev.stardust.cluster.security.cipher;

import java.security.Provider;
import java.security.Security;

/**
 * Offers {@link AesGcm} to code that asks the JVM for its ciphers, above all to the JDK's TLS. A JVM that accepts only
 * signed providers skips this one.
 */
public final class GcmProvider extends Provider {
    private static final long serialVersionUID = 1;
    private static final String NAME = "Stardust";

    GcmProvider() {
        super(NAME, "1", "AES-GCM through libgcrypt");
        putService(new Service(this, "Cipher", JdkGcm.TRANSFORMATION, GcmCipherSpi.class.getName(), null, null) {
            @Override
            public Object newInstance(Object unused) {
                return new GcmCipherSpi();
            }
        });
    }

    /** Gives this provider precedence, unless the JVM was configured with another one, as for FIPS. Idempotent. */
    public static void install() {
        if (Security.getProvider(NAME) == null && JdkGcm.PROVIDER.getName().equals("SunJCE")) {
            Security.insertProviderAt(new GcmProvider(), 1);
        }
    }
}
