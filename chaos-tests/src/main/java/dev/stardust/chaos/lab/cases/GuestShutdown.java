package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;

/** The ways in which a Linux guest can stop. The VMM must report the correct reason for each. */
enum GuestShutdown {
    /** The host presses the power button, and the guest shuts down. An input event is 24 bytes long. */
    POWER_BUTTON(
            """
            load button
            load evdev
            n=0
            while [ $n -lt 40 ] && [ ! -c /dev/input/event0 ]; do
              n=$((n + 1))
              sleep 0.1
            done
            echo "button: $(cat /sys/class/input/input*/name | tr '\\n' ' ')"
            head -c 24 /dev/input/event0 > /dev/null
            echo "pressed"
            """,
            Phase.ENDED,
            "guest powered off") {
        @Override
        void trigger(LabGuest guest) {
            LabContext.check(guest.awaitLine("button: ").contains("Power Button"), "Linux found no power button");
            LabGuest.await(guest.machine().pressPowerButton());
            guest.awaitLine("pressed");
        }
    },
    REBOOT("reboot -f\n", Phase.ENDED, "guest asked for a reset"),
    PANIC("load pvpanic_mmio\necho c > /proc/sysrq-trigger\n", Phase.FAILED, "guest panicked");

    private final String commands;
    private final Phase phase;
    private final String reason;

    GuestShutdown(String commands, Phase phase, String reason) {
        this.commands = commands;
        this.phase = phase;
        this.reason = reason;
    }

    /** The guest's commands that cause this kind of stop. */
    String commands() {
        return commands;
    }

    /** The host's part in causing the stop. */
    void trigger(LabGuest guest) {}

    /** Causes the stop, waits for it and checks the reported reason. */
    void await(LabGuest guest) {
        trigger(guest);
        MachineStatus end = guest.awaitOver();
        LabContext.check(
                end.phase() == phase && end.reason().equals(reason), "the VM stopped for an unexpected reason: " + end);
    }
}
