package dev.stardust.cluster.security.cipher;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.security.Trust;
import dev.stardust.cluster.security.cipher.AesGcm.Engine;
import dev.stardust.cluster.security.cipher.AesGcm.Parameters;
import java.nio.BufferOverflowException;
import java.nio.ByteBuffer;
import java.nio.ReadOnlyBufferException;
import java.security.GeneralSecurityException;
import java.util.List;
import java.util.Random;
import java.util.function.IntFunction;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.ShortBufferException;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Compares both engines with the JDK's own cipher, which older versions and other hosts use. */
class AesGcmTest {
    private static final List<IntFunction<ByteBuffer>> KINDS =
            List.of(ByteBuffer::allocate, ByteBuffer::allocateDirect);

    private final Random random = new Random(1);
    private final List<Engine> engines = List.of(NativeGcm.ofThread(), new JdkGcm());

    @BeforeAll
    static void requireLibrary() {
        assertTrue(AesGcm.loadLibrary(), "libgcrypt.so.20 is missing");
    }

    private byte[] bytes(int length) {
        byte[] bytes = new byte[length];
        random.nextBytes(bytes);
        return bytes;
    }

    private Parameters parameters() {
        return new Parameters(bytes(32), bytes(12), bytes(9));
    }

    private static Cipher init(Cipher cipher, int mode, Parameters with) throws GeneralSecurityException {
        cipher.init(mode, new SecretKeySpec(with.key(), "AES"), new GCMParameterSpec(128, with.nonce()));
        cipher.updateAAD(with.associated());
        return cipher;
    }

    private static byte[] expected(Parameters with, byte[] plain) throws GeneralSecurityException {
        return init(Cipher.getInstance(JdkGcm.TRANSFORMATION, "SunJCE"), Cipher.ENCRYPT_MODE, with)
                .doFinal(plain);
    }

    @Test
    void everyKindOfBufferGivesTheBytesOfTheJdk() throws GeneralSecurityException {
        for (Engine engine : engines) {
            for (int length : List.of(0, 1, 17, 16_384, 40_001)) {
                for (int variant = 0; variant < 12; variant++) {
                    Parameters with = new Parameters(bytes(16 + variant / 4 * 8), bytes(12), bytes(length / 2));
                    byte[] plain = bytes(length);
                    ByteBuffer in = KINDS.get(variant % 2).apply(3 + length).put(3, plain);
                    ByteBuffer out = KINDS.get(variant / 2 % 2).apply(length + 30);
                    engine.encrypt(with, in.position(3), out.position(5));
                    assertEquals(
                            ByteBuffer.wrap(expected(with, plain)), out.flip().position(5));
                    assertFalse(in.hasRemaining());

                    assertTrue(engine.decrypt(with, out, in.clear()));
                    assertEquals(ByteBuffer.wrap(plain), in.flip());
                    assertFalse(out.hasRemaining());
                }
            }
        }
    }

    @Test
    void buffersMayOverlap() throws GeneralSecurityException {
        byte[] plain = bytes(20_001);
        for (Engine engine : engines) {
            for (IntFunction<ByteBuffer> kind : KINDS) {
                for (int outAt : List.of(0, 8, 15)) {
                    Parameters with = parameters();
                    ByteBuffer memory = kind.apply(plain.length + 40).put(8, plain);
                    ByteBuffer in = memory.slice(8, plain.length);
                    ByteBuffer out = memory.slice(outAt, plain.length + AesGcm.TAG_BYTES);
                    engine.encrypt(with, in, out);
                    assertEquals(ByteBuffer.wrap(expected(with, plain)), out.flip());
                    assertTrue(engine.decrypt(with, out, in.clear()));
                    assertEquals(ByteBuffer.wrap(plain), in.flip());
                }
            }
        }
    }

    @Test
    void anyChangeIsRejectedAndLeavesNoPlainText() throws GeneralSecurityException {
        Parameters with = parameters();
        byte[] message = expected(with, bytes(33));
        for (Engine engine : engines) {
            for (IntFunction<ByteBuffer> kind : KINDS) {
                for (byte[] part : List.of(message, with.key(), with.nonce(), with.associated())) {
                    for (int at = 0; at < part.length; at++) {
                        part[at] ^= 1;
                        ByteBuffer out = kind.apply(33);
                        assertFalse(
                                engine.decrypt(with, kind.apply(message.length).put(0, message), out));
                        assertEquals(ByteBuffer.allocate(33), out.clear());
                        part[at] ^= 1;
                    }
                }
                assertTrue(engine.decrypt(with, ByteBuffer.wrap(message), kind.apply(33)));
            }
        }
    }

    @Test
    void unsuitableBuffersNeverReachNativeCode() {
        AesGcm gcm = new AesGcm();
        ByteBuffer in = ByteBuffer.allocateDirect(32);
        ByteBuffer out = ByteBuffer.allocateDirect(48);
        assertThrows(ReadOnlyBufferException.class, () -> gcm.encrypt(parameters(), in, out.asReadOnlyBuffer()));
        assertThrows(BufferOverflowException.class, () -> gcm.encrypt(parameters(), in, out.slice(0, 47)));
        assertThrows(BufferOverflowException.class, () -> gcm.decrypt(parameters(), in, out.slice(0, 15)));
        assertFalse(gcm.decrypt(parameters(), in.limit(15), out));
        assertEquals(ByteBuffer.allocate(48), out);
    }

    @Test
    void heapBuffersUseTheLibraryToo() {
        assertInstanceOf(
                NativeGcm.class, new AesGcm().engine(parameters(), ByteBuffer.allocate(1), ByteBuffer.allocate(17)));
    }

    @Test
    void tlsGetsACipherThatBehavesLikeTheJdks() throws GeneralSecurityException {
        Trust.pinned(certificate -> false);
        Parameters with = parameters();
        byte[] plain = bytes(100);
        Cipher cipher = init(Cipher.getInstance(JdkGcm.TRANSFORMATION), Cipher.ENCRYPT_MODE, with);
        assertInstanceOf(GcmProvider.class, cipher.getProvider());
        cipher.update(plain, 0, 7);
        assertThrows(ShortBufferException.class, () -> cipher.doFinal(plain, 7, 93, new byte[115]));
        byte[] message = cipher.doFinal(plain, 7, 93);
        assertArrayEquals(expected(with, plain), message);
        assertThrows(IllegalStateException.class, () -> cipher.doFinal(plain), "the nonce was used");

        ByteBuffer inPlace = ByteBuffer.wrap(message.clone());
        assertEquals(100, init(cipher, Cipher.DECRYPT_MODE, with).doFinal(inPlace.duplicate(), inPlace));
        assertEquals(ByteBuffer.wrap(plain), inPlace.flip());
        message[0] ^= 1;
        assertThrows(AEADBadTagException.class, () -> init(cipher, Cipher.DECRYPT_MODE, with)
                .doFinal(message));
    }

    @Test
    void theProviderLeavesOtherTagSizesToTheJdk() throws GeneralSecurityException {
        GcmProvider.install();
        Cipher cipher = Cipher.getInstance(JdkGcm.TRANSFORMATION);
        cipher.init(Cipher.ENCRYPT_MODE, new SecretKeySpec(bytes(32), "AES"), new GCMParameterSpec(96, bytes(12)));
        assertEquals(12, cipher.doFinal().length);
    }
}
