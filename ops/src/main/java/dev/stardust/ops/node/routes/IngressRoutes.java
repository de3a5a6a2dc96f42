package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.cluster.ingress.IngressService;
import dev.stardust.ops.resource.Ingress;

/** Handles the API requests for the ingress and its certificates. */
record IngressRoutes(IngressService ingress) {
    void addTo(Routes routes) {
        routes.on(Ingress.STATUS, call -> ingress.status())
                .on(Ingress.ENABLE, call -> ingress.enable(call.body()))
                .on(Ingress.DISABLE, call -> ingress.disable())
                .onDryRun(Ingress.DISABLE, call -> ingress.effectsOfDisabling())
                .onDryRun(Ingress.REMOVE_CERTIFICATE, call -> ingress.effectsOfRemoval(call.word("certificate")))
                .on(Ingress.AUTHORITY, call -> ingress.authority())
                .on(Ingress.CERTIFICATES, call -> ingress.certificates())
                .on(Ingress.ADD_CERTIFICATE, call -> ingress.add(call.body()))
                .on(Ingress.RENEW_CERTIFICATE, call -> ingress.renew(call.word("certificate")))
                .on(Ingress.REMOVE_CERTIFICATE, call -> ingress.remove(call.word("certificate")));
    }
}
