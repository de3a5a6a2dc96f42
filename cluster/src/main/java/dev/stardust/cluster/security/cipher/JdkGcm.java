package dev.stardust.cluster.security.cipher;

import dev.stardust.cluster.security.cipher.AesGcm.Parameters;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.Provider;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/** AES-GCM by the JDK, for hosts without libgcrypt and for processes that encrypt little. Not thread-safe. */
final class JdkGcm implements AesGcm.Engine {
    static final String TRANSFORMATION = "AES/GCM/NoPadding";

    /** The JVM's own choice, from before {@link GcmProvider} was installed. */
    static final Provider PROVIDER = defaultProvider();

    private final Cipher cipher;

    JdkGcm() {
        try {
            cipher = Cipher.getInstance(TRANSFORMATION, PROVIDER);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    private static Provider defaultProvider() {
        try {
            return Cipher.getInstance(TRANSFORMATION).getProvider();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this Java runtime does not provide AES-GCM", e);
        }
    }

    @Override
    public void encrypt(Parameters parameters, ByteBuffer plain, ByteBuffer out) {
        apply(Cipher.ENCRYPT_MODE, parameters, plain, out);
    }

    @Override
    public boolean decrypt(Parameters parameters, ByteBuffer encrypted, ByteBuffer out) {
        return apply(Cipher.DECRYPT_MODE, parameters, encrypted, out);
    }

    private boolean apply(int mode, Parameters parameters, ByteBuffer in, ByteBuffer out) {
        try {
            cipher.init(
                    mode,
                    new SecretKeySpec(parameters.key(), "AES"),
                    new GCMParameterSpec(AesGcm.TAG_BYTES * Byte.SIZE, parameters.nonce()));
            cipher.updateAAD(parameters.associated());
            cipher.doFinal(in, out);
            return true;
        } catch (AEADBadTagException e) {
            return false;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }
}
