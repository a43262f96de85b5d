/** A page whose text arrives in a timer, which only zone.js makes the renderer wait for. */

// biome-ignore lint/suspicious/noTsIgnore: there is no error where the suite builds it
// @ts-ignore: Angular is installed only in the folder of the suite.
import { Component } from '@angular/core'

@Component({ selector: 'app-shop', template: '<p>{{ status }}</p>' })
export class Shop {
  status = 'loading'

  constructor() {
    setTimeout(() => {
      this.status = 'served'
    }, 5)
  }
}
