package dev.stardust.ops.compose;

import dev.stardust.vm.spec.LogSettings;

/** Translates a service's {@code logging}. */
record ServiceLogging(Findings findings, Value logging, String path) {
    void addTo(Value vm) {
        Value driver = logging.get("driver");
        Value options = logging.get("options");
        if (!driver.setting("local").matches("local|json-file|journald")) {
            findings.warn(
                    driver.at,
                    path + ".driver",
                    driver.string().equals("none")
                            ? "has no effect: every service has a log. Limit its size with the option 'max-size'"
                            : "has no effect: use journald, and forward the logs from the hosts' journals");
        }
        long mib = (long) Quantities.mib(
                        options.get("max-size").string("").equals("-1")
                                ? options.newScalar(null)
                                : options.get("max-size"))
                * options.get("max-file").number(1);
        if (mib > LogSettings.MOST_MIB) {
            findings.warn(
                    options.at,
                    path + ".options",
                    "the log keeps only " + LogSettings.MOST_MIB + " MiB, which is the limit");
        }
        options.map().forEach((name, value) -> {
            if (!value.isEmpty() && (!value.used || (mib == 0 && name.startsWith("max-")))) {
                findings.warn(
                        value.at,
                        path + ".options." + name,
                        "has no effect: only a 'max-size' is used, times 'max-file'");
            }
        });
        Value log = logging.newMap()
                .put("size", mib == 0 ? null : Math.min(mib, LogSettings.MOST_MIB) + "MiB")
                .put("journal", driver.string("").equals("journald") ? true : null);
        vm.put("log", log.entries.isEmpty() ? null : log);
        UnusedKeys.report(findings, "logging", path, logging);
    }
}
