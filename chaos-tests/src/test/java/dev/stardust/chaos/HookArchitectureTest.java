package dev.stardust.chaos;

import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.lang.ArchRule;
import org.junit.jupiter.api.Test;

/** Enforces that a host reaches the features of its VMs only through the list of hooks. */
class HookArchitectureTest {
    /** LocalVmHost passes the HostNetwork to its hooks, and Hibernation and SleepImage are the sleep itself. */
    private static final String FEATURES = "dev.stardust.(chunk.volume[.].*"
            + "|vm.(storage|network|memory.persistent|guest|boot|snapshot|machine.hotplug|machine.container)"
            + "[.](?!HostNetwork$|sleep[.](Hibernation|SleepImage)).*"
            + "|vm[.].*[.]((?!VmHook$)[A-Za-z]+Hook|HostDisks|DiskGrowth|VmNetworks|FreePorts|SleepPorts"
            + "|SavedMemories|DaxWindows|BootKey|SpareLinks|MachineOptions|VolumeMount))";

    private static ArchRule namesNoFeature(String type) {
        return noClasses()
                .that()
                .haveNameMatching("dev.stardust.vm.host." + type + "([$].*)?")
                .should()
                .dependOnClassesThat()
                .haveNameMatching(FEATURES);
    }

    @Test
    void hostAdoptionAndSleepNameNoFeature() {
        JavaClasses classes = new ClassFileImporter()
                .withImportOption(new ImportOption.DoNotIncludeTests())
                .importPackages("dev.stardust.vm.host");
        namesNoFeature("service.LocalVmHost").check(classes);
        namesNoFeature("service.VmAdoption").check(classes);
        namesNoFeature("lifecycle.SleepSequence").check(classes);
        assertTrue(namesNoFeature("hook.DiskHook").evaluate(classes).hasViolation(), "the rule detects a feature");
    }
}
