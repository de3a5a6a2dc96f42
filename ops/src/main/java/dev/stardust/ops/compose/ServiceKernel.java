package dev.stardust.ops.compose;

import dev.stardust.vm.spec.GuestSetup;

/** Translates a service's {@code ulimits} and {@code sysctls}. */
record ServiceKernel(Translation translation, Value service, String path) {
    void addTo(Value vm) {
        Findings findings = translation.project.findings;
        Value limits = service.get("ulimits").newMap();
        service.get("ulimits").map().forEach((name, limit) -> {
            limits.put(
                    name,
                    limit.newScalar(
                            limit.entries == null
                                    ? limit.string()
                                    : limit.get("soft").string() + ":"
                                            + limit.get("hard").string()));
            if (limit.entries != null) {
                UnusedKeys.report(findings, "limit", path + ".ulimits." + name, limit);
            }
        });
        Value sysctls = service.get("sysctls").newMap();
        service.get("sysctls").map().forEach((name, value) -> {
            if (translation.container && !GuestSetup.isOfContainer(name)) {
                findings.warn(
                        value.at,
                        path + ".sysctls." + name,
                        "has no effect: a container can set only net.*. Set it on the hosts, or run the service as a VM");
            } else {
                sysctls.put(name, value.newScalar(value.string("")));
            }
        });
        vm.put("ulimits", limits.entries.isEmpty() ? null : limits)
                .put("sysctls", sysctls.entries.isEmpty() ? null : sysctls);
    }
}
