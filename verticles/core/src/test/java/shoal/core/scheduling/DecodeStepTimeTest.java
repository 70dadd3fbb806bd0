package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

final class DecodeStepTimeTest {
    @Test
    void theLesserOfTheLastTwoMeasurementsHoldsForSixteenSteps() {
        var time = new DecodeStepTime();
        time.measured(50);
        assertFalse(time.isKnown());
        time.measured(100);
        time.measured(900);
        assertEquals(100, time.micros());
        for (int step = 0; step < 16; step++) {
            assertTrue(time.isKnown());
            time.sharedWithPart();
        }
        assertFalse(time.isKnown());
    }
}
