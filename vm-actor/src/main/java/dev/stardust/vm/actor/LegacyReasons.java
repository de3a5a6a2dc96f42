package dev.stardust.vm.actor;

import dev.stardust.hypervisor.machine.EndCause;

/** Derives the code of a reason that an older node stored or sent without one. The texts are those of older versions. */
final class LegacyReasons {
    private LegacyReasons() {}

    static ReasonCode code(String reason) {
        if (reason == null) {
            return ReasonCode.OTHER;
        }
        if (reason.contains(" follows after ")) {
            return ReasonCode.RESTART_PENDING;
        }
        if (reason.startsWith("cannot save the persistent memory: ")) {
            return ReasonCode.SAVE_FAILED;
        }
        return switch (reason) {
            case "waiting for host memory" -> ReasonCode.WAITING_FOR_MEMORY;
            case "idle while its host is short of memory" -> ReasonCode.IDLE_UNDER_PRESSURE;
            default -> ReasonCode.of(EndCause.decode(reason));
        };
    }
}
