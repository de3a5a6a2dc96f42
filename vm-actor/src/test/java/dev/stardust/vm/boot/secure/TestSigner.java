package dev.stardust.vm.boot.secure;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.vm.state.SignedBuild;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.List;

/** A key and its certificate, created and used with the tools that users have. */
record TestSigner(Path key, Path certificateFile) {
    static final String EC = "-newkey ec -pkeyopt ec_paramgen_curve:P-256";

    /** @param options for {@code openssl req} */
    static TestSigner create(Path directory, String name, String options) throws IOException {
        TestSigner signer = new TestSigner(directory.resolve(name + ".key"), directory.resolve(name + ".crt"));
        run(
                "openssl",
                "openssl req -x509 -nodes -subj /CN=" + name + " -keyout " + signer.key + " -out "
                        + signer.certificateFile + " " + options);
        return signer;
    }

    static String run(String debianPackage, String command) throws IOException {
        return Tool.run(debianPackage, "for this test", List.of(command.split(" ", -1)));
    }

    /** Certifies a new key that is no authority. */
    TestSigner issue(String name, String usage) throws IOException {
        return create(
                key.getParent(),
                name,
                EC + " -CA " + certificateFile + " -CAkey " + key
                        + " -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=" + usage);
    }

    X509Certificate certificate() throws IOException {
        return Certificates.parse(Files.readString(certificateFile)).get(0);
    }

    byte[] sign(byte[] kernel) throws IOException {
        Path file = Files.write(key.resolveSibling("kernel"), kernel);
        run("sbsigntool", "sbsign --key " + key + " --cert " + certificateFile + " " + file);
        return Files.readAllBytes(key.resolveSibling("kernel.signed"));
    }

    SignedBuild sign(String files) throws IOException, GeneralSecurityException {
        return new SignedBuild(files, BuildSignature.sign(files, Files.readString(key)), "");
    }
}
