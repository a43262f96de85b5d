import { bootstrapApplication } from '@angular/platform-browser'
import { provideRouter } from '@angular/router'
import { provideServerRendering, RenderMode, withRoutes } from '@angular/ssr'
import { Shop } from './shop.ts'

const providers = [
  provideRouter([{ path: '**', children: [] }]),
  provideServerRendering(withRoutes([{ path: '**', renderMode: RenderMode.Server }])),
]

export default (context) => bootstrapApplication(Shop, { providers }, context)
