package dev.stardust.ops.cluster.ingress;

import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RenewalEntry;
import java.time.Instant;
import java.util.List;

/**
 * The result of a step for one name.
 *
 * @param renewal null to remove the renewal entry
 * @param certificate the new certificate, or null. If the renewal entry is null too, the certificate is removed
 * @param event the text for the event log, or null
 */
record Outcome(RenewalEntry renewal, CertificateEntry certificate, String event) {
    static Outcome issued(CertificateEntry certificate, long nowMs) {
        return new Outcome(
                new RenewalEntry(null, null, null, nowMs),
                certificate,
                "got a certificate that is valid until " + Instant.ofEpochMilli(certificate.notAfterMs()));
    }

    static Outcome expired(CertificateEntry upload) {
        return new Outcome(null, upload.asExpired(), "the uploaded certificate has expired");
    }

    static Outcome failed(RenewalEntry renewal, RenewalEntry.Failure failure) {
        return new Outcome(renewal.withFailure(failure), null, "cannot get a certificate: " + failure.message());
    }

    List<Op> ops(String name) {
        if (renewal == null && certificate == null) {
            return List.of(Kind.RENEWALS.delete(name), Kind.CERTIFICATES.delete(name));
        }
        Op progress = renewal == null ? Kind.RENEWALS.delete(name) : Kind.RENEWALS.put(name, renewal);
        return certificate == null ? List.of(progress) : List.of(progress, Kind.CERTIFICATES.put(name, certificate));
    }
}
