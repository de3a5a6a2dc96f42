package dev.stardust.chaos.soak;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

/** Tests which of japicmp's findings count as a break of the Java API. */
class JavaCompatibilityTest {
    private static final String HIDDEN_SUPERCLASS = "java.lang.StringBuilder:SUPERCLASS_REMOVED";
    private static final String HIDDEN_INTERFACE = "java.util.stream.Sink[java.util.stream.Sink]:INTERFACE_REMOVED";

    private static boolean harmless(String... changes) throws ClassNotFoundException {
        return JavaCompatibility.reportsOnlyHarmlessChanges(
                "report\nE: There is at least one incompatibility: " + String.join(",", changes) + "\nSee '--help'",
                JavaCompatibilityTest.class.getClassLoader());
    }

    @Test
    void renamingANonPublicSupertypeIsNoBreak() throws Exception {
        assertTrue(harmless(HIDDEN_SUPERCLASS, HIDDEN_INTERFACE));
    }

    @Test
    void onlyAClassThatNoProgramCanInstantiateMayBecomeAbstract() throws Exception {
        assertTrue(harmless("java.util.Optional:CLASS_NOW_ABSTRACT", "java.util.Optional.get():METHOD_NOW_ABSTRACT"));
        assertFalse(harmless("java.lang.String:CLASS_NOW_ABSTRACT"));
        assertFalse(harmless("java.util.AbstractList.clear():METHOD_NOW_ABSTRACT"));
        assertFalse(harmless("java.util.List.spliterator():METHOD_NOW_ABSTRACT"));
    }

    @Test
    void aRecordOfTheApiMayLoseAConstructorButNoAccessor() throws Exception {
        String host = "dev.stardust.ops.resource.Nodes$Host";
        String constructor = host + ".Nodes$Host(java.lang.String,int):CONSTRUCTOR_REMOVED";
        assertTrue(harmless(constructor, HIDDEN_SUPERCLASS, constructor));
        assertFalse(harmless(constructor, host + ".name():METHOD_REMOVED"));
        assertFalse(harmless("dev.stardust.ops.resource.Nodes.Nodes():CONSTRUCTOR_REMOVED"));
        assertFalse(harmless("dev.stardust.vm.catalog.Placement.Placement(int,int):CONSTRUCTOR_REMOVED"));
    }

    @Test
    void everyOtherFailureIsABreak() throws Exception {
        assertFalse(harmless(HIDDEN_INTERFACE, "java.util.ArrayList:SUPERCLASS_REMOVED"));
        assertFalse(harmless("java.util.List[java.util.List]:INTERFACE_REMOVED"));
        assertFalse(harmless(HIDDEN_SUPERCLASS, "java.util.List.add(int,java.lang.Object):METHOD_REMOVED"));
        assertFalse(JavaCompatibility.reportsOnlyHarmlessChanges(
                "out of memory", getClass().getClassLoader()));
    }
}
