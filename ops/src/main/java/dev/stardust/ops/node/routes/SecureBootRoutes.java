package dev.stardust.ops.node.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.resource.SecureBoot;
import dev.stardust.ops.workload.vm.SecureBootService;
import dev.stardust.vm.boot.secure.Certificates;
import java.security.cert.X509Certificate;
import java.util.List;

/** Handles the API requests for Secure Boot. */
record SecureBootRoutes(SecureBootService secureBoot) {
    void addTo(Routes routes) {
        routes.on(SecureBoot.LIST, call -> secureBoot.list())
                .on(
                        SecureBoot.TRUST,
                        call -> secureBoot.trust(certificate(call.body().certificate())))
                .on(SecureBoot.ADD_BUILD, call -> secureBoot.addBuild(call.body()))
                .on(SecureBoot.UNTRUST, call -> secureBoot.untrust(call.word("id")))
                .on(SecureBoot.APPROVE, call -> secureBoot.approve(call.word("vm")));
    }

    private static X509Certificate certificate(String pem) {
        List<X509Certificate> found = Certificates.parse(pem);
        if (found.size() != 1) {
            throw new ClusterException(
                    ErrorCode.USAGE, "'certificate' must contain exactly one X.509 certificate in PEM format");
        }
        return found.get(0);
    }
}
